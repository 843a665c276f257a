// Package runstate holds the state that all parts of a run share: its clock, its record, its directories and logs, and whether it may
// continue. Begin with [Run].
package runstate

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/internal/model/recorder"
	"github.com/stormwatch/stormwatch/harness/record"
)

// ProgressLogger is the name of the logger that reports what the harness is waiting for during a long wait.
const ProgressLogger = "progress"

// Run is the shared state of one run, from before its clusters start until they are shut down. Its methods may be called from any
// goroutine.
type Run struct {
	Engine   string // the name of the engine
	Recorder *recorder.Recorder
	Board    *point.Board
	Log      *zap.Logger
	Logs     *LogFolder      // nil if the complete logs are not kept
	Dir      string          // the directory for the run's data
	Context  context.Context // cancelled by End
	// ProgramsDir is the directory that holds a subdirectory for each instance of a program. It is empty if the program needs none.
	ProgramsDir string
	// Bare means that the run has no manager and no workload, because a test that uses package etcdtest acts as both.
	Bare bool
	// OtherClients and OnWorkloadChange are those of harness.Options. They are nil except in the lab.
	OtherClients     *OtherClients
	OnWorkloadChange func(what string)
	// Abort ends the scenario and does not return. It is called on the scenario's goroutine, by operations that have no error result;
	// everything else returns errors.
	Abort func(error)
	// OnJoin is called when a new member has become a voting member of its cluster. It must not block.
	OnJoin func(cluster, member string)

	timing atomic.Pointer[bound.Timing]
	// outer is the caller's context. Only its Err method is used, because waiting on a channel from outside the synctest bubble would stop
	// virtual time.
	outer  atomic.Pointer[context.Context]
	delay  atomic.Int64 // the longest delay passed to ReportDelay since the last TakeDelay
	cancel context.CancelFunc
	tasks  sync.WaitGroup // the goroutines that end with Context

	mu     sync.Mutex
	cause  error // why the run cannot be judged; nil while it can
	failed bool  // a failure has made further checks pointless
}

// New begins a run, on the engine's clock. It is interrupted when ctx ends.
func New(ctx context.Context, engine string, t bound.Timing, seed uint64) *Run {
	r := &Run{Engine: engine, Recorder: recorder.New(t), Log: zap.NewNop()}
	r.timing.Store(&t)
	r.outer.Store(&ctx)
	r.Context, r.cancel = context.WithCancel(context.Background())
	r.Board = point.NewBoard(t.Heartbeat, func(_ point.Path, err error) { r.Invalidate(err) })
	r.Board.Seed(seed)
	return r
}

// Timing returns the current timing, with the candidate's own intervals.
func (r *Run) Timing() bound.Timing { return *r.timing.Load() }

// UpdateTiming changes the current timing.
func (r *Run) UpdateTiming(change func(*bound.Timing)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := r.Timing()
	change(&t)
	r.timing.Store(&t)
	r.Recorder.Retime(t)
}

// Bounds returns the bounds derived from Timing.
func (r *Run) Bounds() bound.Bounds { return bound.Bounds{Timing: r.Timing()} }

// Elapsed returns the time since the run began.
func (r *Run) Elapsed() time.Duration { return r.Recorder.Now() }

// ReportDelay reports that the harness's own code kept it from observing a manager for the duration d. This counts as a scheduling delay,
// so the manager is not blamed for it.
func (r *Run) ReportDelay(d time.Duration) {
	for {
		if longest := r.delay.Load(); int64(d) <= longest || r.delay.CompareAndSwap(longest, int64(d)) {
			return
		}
	}
}

// TakeDelay returns the longest delay that was reported since its last call.
func (r *Run) TakeDelay() time.Duration { return time.Duration(r.delay.Swap(0)) }

// Note adds a line to the run's timeline.
func (r *Run) Note(format string, args ...any) { r.Recorder.Note(fmt.Sprintf(format, args...)) }

// Go calls f in a new goroutine. f must return when its context is cancelled, which [Run.End] does.
func (r *Run) Go(f func(context.Context)) { r.tasks.Go(func() { f(r.Context) }) }

// Sleep waits for d on the engine's clock. If the scenario ends first, it returns the error of [Run.Check] within one heartbeat.
func (r *Run) Sleep(d time.Duration) error {
	for until := time.Now().Add(d); ; {
		if err := r.Check(); err != nil {
			return err
		}
		left := time.Until(until)
		if left <= 0 {
			return nil
		}
		<-time.After(min(left, r.Timing().Heartbeat))
	}
}

// Await polls holds at the interval Timing.Observe until it returns true or the duration within has passed, and returns the last result. If
// the scenario ends first, Await returns the error of [Run.Check].
func (r *Run) Await(within time.Duration, holds func() bool) (bool, error) {
	deadline := time.Now().Add(within)
	ticker := time.NewTicker(r.Timing().Observe)
	defer ticker.Stop()
	for {
		if holds() {
			return true, nil
		}
		if err := r.Check(); err != nil || !time.Now().Before(deadline) {
			return false, err
		}
		<-ticker.C
	}
}

// UntilOver returns a child of ctx that is cancelled when the scenario is over; see [Run.Check]. The caller must call stop.
func (r *Run) UntilOver(ctx context.Context) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(ctx)

	var polling sync.WaitGroup
	polling.Go(func() {
		defer cancel()
		// PollUntil returns an error only when ctx ends, for example because stop was called.
		_ = PollUntil(ctx, r.Timing().Heartbeat, func() bool { return r.Check() != nil })
	})

	return ctx, func() {
		cancel()
		polling.Wait()
	}
}

// ErrOver means that the scenario is over because a requirement has failed. The failure is already in the record.
var ErrOver = errors.New("the scenario is over: a requirement has failed")

// Check returns an error if the scenario is over: why the run cannot be judged, or [ErrOver].
func (r *Run) Check() error {
	if err := (*r.outer.Load()).Err(); err != nil {
		r.Invalidate(fmt.Errorf("interrupted: %w", err))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.cause == nil && r.failed {
		return ErrOver
	}
	return r.cause
}

// Fail records a failure that makes further checks of the manager pointless.
func (r *Run) Fail(e record.RequirementResult) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.failed {
		r.failed = true
		r.Recorder.AddRequirement(e)
	}
}

// Invalidate records why the run cannot be judged; the first cause counts, and nil is ignored.
func (r *Run) Invalidate(cause error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.cause == nil && !errors.Is(cause, ErrOver) {
		r.cause = cause
	}
}

// Cause returns why the run cannot be judged, nil if it can.
func (r *Run) Cause() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.cause
}

// Expect records a requirement. It returns [ErrOver] if the requirement is unmet.
func (r *Run) Expect(e record.RequirementResult) error {
	r.Recorder.AddRequirement(e)
	if IsUnmet(e) {
		return ErrOver
	}
	return nil
}

// IgnoreCancel makes the run continue until its end even if the caller's context ends.
func (r *Run) IgnoreCancel() { ctx := context.Background(); r.outer.Store(&ctx) }

// End stops the goroutines started by Go, and waits for them.
func (r *Run) End() {
	r.Board.Close()
	r.cancel()
	r.tasks.Wait()
}

// FromRecord returns what f finds in the record of the run up to now.
func FromRecord[T any](r *recorder.Recorder, f func(*record.Record) T) (found T) {
	r.Look(func(r *record.Record) { found = f(r) })
	return found
}

// UsageError means that the caller asked for a run that is not possible: an unknown name, a wrong value.
type UsageError struct{ error }

// Usage wraps err in a [UsageError].
func Usage(err error) error { return UsageError{err} }

func (e UsageError) Unwrap() error { return e.error }

// ErrNoUpdates means that the benchmark cannot measure a manager, whatever the fault.
var ErrNoUpdates = errors.New("there is no view to measure: the client follows no key that gets updates, or has stopped following it; " +
	"use run or soak for a registration or an election, because they check how soon it gets its key or its lock back")

// SkipError is the reason why a scenario does not apply to a manager.
type SkipError string

func (e SkipError) Error() string { return string(e) }

// ReleaseDelay is how long a manager may keep using a resource that it has replaced, such as an old etcd client, so that requests can
// finish.
const ReleaseDelay = 2 * time.Minute

// LongWait is how long a run in real time may wait before it logs what it is waiting for.
const LongWait = 15 * time.Second
