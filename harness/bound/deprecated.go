package bound

import "time"

// HungLeader returns [Bounds.Failover].
//
// Deprecated: The same failover bound, [Bounds.Regain], applies to every kind of fault.
func (b Bounds) HungLeader() time.Duration { return b.Failover() }

// IsolatedLeader returns [Bounds.Failover].
//
// Deprecated: The same failover bound, [Bounds.Regain], applies to every kind of fault.
func (b Bounds) IsolatedLeader() time.Duration { return b.Failover() }

// SilentLeader returns [Bounds.Failover].
//
// Deprecated: The same failover bound, [Bounds.Regain], applies to every kind of fault.
func (b Bounds) SilentLeader() time.Duration { return b.Failover() }

// SilentMember returns [Bounds.Failover].
//
// Deprecated: The same failover bound, [Bounds.Regain], applies to every kind of fault.
func (b Bounds) SilentMember() time.Duration { return b.Failover() }

// StaleMember returns [Bounds.Failover] minus Timing.CompareInterval.
//
// Deprecated: The same failover bound, [Bounds.Regain], applies to every kind of fault.
func (b Bounds) StaleMember() time.Duration { return b.Failover() - b.Timing.CompareInterval }

// Withheld returns [Bounds.Failover].
//
// Deprecated: The same failover bound, [Bounds.Regain], applies to every kind of fault.
func (b Bounds) Withheld() time.Duration { return b.Failover() }

// Restored returns [Bounds.Failover].
//
// Deprecated: The same failover bound, [Bounds.Regain], applies to every kind of fault.
func (b Bounds) Restored() time.Duration { return b.Failover() }

// Several returns three times [Bounds.Failover].
//
// Deprecated: Overlapping faults have the same failover bound as a single fault, [Bounds.Regain].
func (b Bounds) Several() time.Duration { return 3 * b.Failover() }

// Slow returns ten times the delay.
//
// Deprecated: The harness measures how much a fault slows etcd, and needs no estimate.
func (b Bounds) Slow(delay time.Duration) time.Duration { return 10 * delay }

// SlowDisk returns ten times the delay.
//
// Deprecated: The harness measures how much a fault slows etcd, and needs no estimate.
func (b Bounds) SlowDisk(delay time.Duration) time.Duration { return 10 * delay }

// SlowWrite returns ten times the delay.
//
// Deprecated: The harness measures how much a fault slows etcd, and needs no estimate.
func (b Bounds) SlowWrite(delay time.Duration) time.Duration { return 10 * delay }

// ReadRound returns ten times the delay.
//
// Deprecated: The harness measures how much a fault slows etcd, and needs no estimate.
func (b Bounds) ReadRound(delay time.Duration) time.Duration { return 10 * delay }

// ReadHold returns ten times the delay.
//
// Deprecated: The harness measures how much a fault slows etcd, and needs no estimate.
func (b Bounds) ReadHold(delay time.Duration) time.Duration { return 10 * delay }

// Login returns ten times the delay.
//
// Deprecated: The harness measures how much a fault slows etcd, and needs no estimate.
func (b Bounds) Login(delay time.Duration) time.Duration { return 10 * delay }

// Queued returns ten times the delay.
//
// Deprecated: The harness measures how much a fault slows etcd, and needs no estimate.
func (b Bounds) Queued(delay time.Duration) time.Duration { return 10 * delay }

// Reopened returns ten times the delay.
//
// Deprecated: The harness measures how much a fault slows etcd, and needs no estimate.
func (b Bounds) Reopened(delay time.Duration) time.Duration { return 10 * delay }

// IdleEarly returns how much too early an idle timeout may fire, which is zero.
//
// Deprecated: The harness does not use this bound.
func (b Bounds) IdleEarly() time.Duration { return 0 }

// Farewell returns how long a client may wait for a hung member when it closes a connection, which is zero.
//
// Deprecated: The harness does not use this bound.
func (b Bounds) Farewell() time.Duration { return 0 }
