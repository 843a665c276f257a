// Package instance has the simulated programs that several workloads share. Begin with [Instance], a service instance that announces itself
// under a lease. [KeyedKind] serves the workloads that store each entry of the view as one key under a common prefix.
package instance

import (
	"context"
	"errors"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/stormwatch/stormwatch/harness"
)

// Instance announces itself in a cluster under a lease and keeps the lease alive. Each time it starts, it has a new lease and a new value.
type Instance struct {
	Subject harness.Subject
	// Announce returns the next value of the instance's view entry, and the operations that write it under lease. The first operation must
	// put a key that no other program writes. stamp is unique per call within a cluster.
	Announce func(stamp int64, lease clientv3.LeaseID) (value string, ops []clientv3.Op)
	// Withdraw lists the operations that delete the announcement. The first deletes a key that Announce puts under the lease.
	Withdraw []clientv3.Op
	// Refresh returns operations to carry out after each refresh of the lease, unless the load is paused. Nil: none.
	Refresh func(lease clientv3.LeaseID) []clientv3.Op
	// Period is the number of load intervals that the instance is present, and then absent. Zero: always present.
	Period int
	// Updates means that the instance announces a new value at each load interval.
	Updates bool
}

// Run is the instance's program. It returns soon after ctx has ended.
func (i *Instance) Run(ctx context.Context, l *harness.Ledger) error {
	pace := l.Pace()
	defer pace.End()
	for {
		// An instance that lost its lease starts again, even while the load is paused: a restore may have brought back its old key.
		if err := i.runCycle(ctx, l, pace); err != nil && !errors.Is(err, harness.ErrLeaseLost) {
			return err
		}
	}
}

// runCycle runs one cycle: the instance announces itself, keeps its lease for its period, withdraws, and stays away equally long.
func (i *Instance) runCycle(ctx context.Context, l *harness.Ledger, pace *harness.Pace) error {
	lease, err := l.Grant(ctx)
	if err != nil {
		return err
	}
	announced := l.Elapsed()
	if err := i.announce(ctx, l, lease); err != nil {
		return err
	}
	alive, err := i.holdLease(ctx, l, pace, lease)
	if err == nil {
		err = l.Write(ctx, i.Subject, "", i.Withdraw...)
	}
	if ctx.Err() != nil && i.leaseLost(ctx, l, lease) {
		err = harness.ErrLeaseLost
	}
	if errors.Is(err, harness.ErrLeaseLost) {
		l.Expired(i.Subject, max(announced, alive))
	}
	if err != nil {
		return err
	}
	return i.waitAbsent(ctx, l, pace)
}

// leaseLost checks, at the end of a run, whether the lease was lost since its last refresh. etcd may have revoked it: up to 3.5.12, a
// leader did that when its disk came back (etcd #15247). The loss must be recorded, or the manager would be blamed for the missing key.
func (i *Instance) leaseLost(ctx context.Context, l *harness.Ledger, lease clientv3.LeaseID) bool {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), l.RefreshInterval()/10)
	defer cancel()
	_, err := l.KeepAlive(ctx, lease)
	return errors.Is(err, harness.ErrLeaseLost)
}

// waitAbsent waits until the next cycle. A restore in the meantime can bring the announcement back, under a lease that is no longer
// renewed. In that case waitAbsent records its expiry, or withdraws it if it is still there at the end.
func (i *Instance) waitAbsent(ctx context.Context, l *harness.Ledger, pace *harness.Pace) error {
	tracker := restoreTracker{instance: i, ledger: l, restores: l.Restores()}
	group, waiting := errgroup.WithContext(ctx)
	group.Go(func() error {
		for range i.Period {
			if !pace.Next(waiting) {
				return waiting.Err()
			}
		}
		return errPeriodOver
	})
	group.Go(func() error { return tracker.watch(waiting) })
	if err := group.Wait(); !errors.Is(err, errPeriodOver) {
		return err
	}
	return tracker.withdraw(ctx)
}

func (i *Instance) announce(ctx context.Context, l *harness.Ledger, lease clientv3.LeaseID) error {
	value, ops := i.Announce(l.Stamp(), lease)
	return l.Write(ctx, i.Subject, value, ops...)
}

// errPeriodOver is returned within an errgroup to stop its other goroutines when the instance's time of presence or absence is over.
var errPeriodOver = errors.New("the stay is over")

// holdLease renews the lease and updates the announcement until it is time to withdraw. alive is the start time of the last request that
// found the lease alive. The error is [harness.ErrLeaseLost] if the lease was lost.
func (i *Instance) holdLease(
	ctx context.Context, l *harness.Ledger, pace *harness.Pace, lease clientv3.LeaseID,
) (alive time.Duration, err error) {
	// Leases are refreshed even while the load is paused, so refreshing has its own goroutine.
	group, keeping := errgroup.WithContext(ctx)
	var refreshed, updated time.Duration
	var refreshErr error
	group.Go(func() error {
		refreshed, refreshErr = i.refresh(keeping, l, lease)
		return refreshErr
	})
	group.Go(func() (err error) {
		updated, err = i.update(keeping, ctx, l, pace, lease)
		return err
	})
	err = group.Wait()
	switch {
	case errors.Is(refreshErr, harness.ErrLeaseLost): // a lost lease takes precedence if the period ended at the same instant
		err = refreshErr
	case errors.Is(err, errPeriodOver):
		err = nil
	}
	return max(refreshed, updated), err
}

// refresh keeps the lease alive until ctx ends. It returns the start time of the last request that found the lease alive.
func (i *Instance) refresh(ctx context.Context, l *harness.Ledger, lease clientv3.LeaseID) (alive time.Duration, err error) {
	ticker := time.NewTicker(l.RefreshInterval())
	defer ticker.Stop()
	pace := l.Pace()
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return alive, ctx.Err()
		}
		found, err := l.KeepAlive(ctx, lease)
		if err != nil {
			return alive, err
		}
		alive = found
		if i.Refresh == nil || !pace.TryNext() {
			continue
		}
		err = l.Put(ctx, i.Refresh(lease)...)
		pace.End()
		if err != nil {
			return alive, err
		}
	}
}

// update waits until the instance's period is over or keeping ends, and meanwhile announces new values if Updates is set. It returns the
// start time of the last write. A write in progress continues until ctx ends or its lease is lost, because the ledger could not know
// whether a canceled write took effect.
func (i *Instance) update(
	keeping, ctx context.Context, l *harness.Ledger, pace *harness.Pace, lease clientv3.LeaseID,
) (alive time.Duration, err error) {
	if i.Period == 0 && !i.Updates {
		<-keeping.Done()
		return 0, keeping.Err()
	}
	for n := 0; i.Period == 0 || n < i.Period; n++ {
		if !pace.Next(keeping) {
			return alive, keeping.Err()
		}
		if !i.Updates {
			continue
		}
		begun := l.Elapsed()
		if err := i.announce(ctx, l, lease); err != nil {
			return alive, err
		}
		alive = begun
	}
	return alive, errPeriodOver
}
