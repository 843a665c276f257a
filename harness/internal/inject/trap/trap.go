// Package trap implements the faults that hit one request of one manager. Each fault waits for its request, and then ends by itself. Begin
// reading at [Trap] and [Trap.Refuse].
package trap

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/inject/rpc"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Trap is a fault that waits for a request. To set the trap, call exactly one of its fault methods, such as [Trap.Refuse].
type Trap struct {
	// Name is the name of the fault, and Text is the fault with its arguments.
	Name, Text string
	Cluster    *cluster.Cluster
	Manager    int
	Kind       request.Kind
	// Skip is how many matching requests pass before the fault hits one. Some faults, such as those on watches, ignore it.
	Skip int

	position trial.Position
	over     atomic.Bool
}

// New returns a trap for the fault that is being injected. It has no effect until one of its fault methods is called.
func New(name string, c *cluster.Cluster, manager int, kind request.Kind) *Trap {
	t := &Trap{Name: name, Cluster: c, Manager: manager, Kind: kind}
	if r := t.trialRecord(); r != nil {
		t.position = r.Injecting
	}

	return t
}

// trialRecord returns the trial's record so far, or nil if the run is not a trial.
func (t *Trap) trialRecord() *trial.Record {
	return runstate.FromRecord(t.run().Recorder, func(r *record.Record) *trial.Record { return r.Trial })
}

func (t *Trap) requests() *rpc.Requests { return cluster.Requests(t.Cluster) }
func (t *Trap) run() *runstate.Run      { return t.requests().Run }

// IsActive reports whether the trap still waits for its request, or is dealing with it.
func (t *Trap) IsActive() bool { return !t.over.Load() }

// IsJudged reports whether anything in this run will judge the fault's effect. That is so in a trial, and in a Go test with its own
// assertions.
func (t *Trap) IsJudged() bool {
	return t.run().Bare || t.trialRecord() != nil
}

// Refuse refuses the request.
func (t *Trap) Refuse() { t.answer("etcd refused one %s", rpc.Refuse) }

// LoseResponse applies the request, and answers with a timeout.
func (t *Trap) LoseResponse() {
	t.answer("etcd lost the response to one %s", rpc.LoseResponse)
}

// Stall lets the request time out.
func (t *Trap) Stall() {
	t.catch(func(c rpc.Call) (any, error) {
		t.keepQuiet(c.Keys)
		t.recordHit(c.Kind, "etcd let one %s time out", t.phrase(c.Kind))
		return t.requests().Stall(c)
	})
}

// keepQuiet stops the workload's updates of a range, if the run is a trial that allows it. It does nothing for the first of two faults,
// because the client may need an update before it sends the request that the second fault waits for.
func (t *Trap) keepQuiet(keys delivery.Range) {
	allowed := runstate.FromRecord(t.run().Recorder, func(r *record.Record) bool { return r.Trial != nil && r.Trial.AllowsQuiet })
	if !allowed || t.position == trial.First {
		return
	}

	cluster.KeepQuiet(t.Cluster, keys)
	t.run().Note("%s is kept quiet", keys)
	t.run().Recorder.UpdateTrial(func(r *trial.Record) { r.Quiet = &keys })
}

// answer sets a trap that records the hit, and then lets action answer the request. event is a format with one %s for the request's
// description.
func (t *Trap) answer(event string, action rpc.Action) {
	t.catch(func(c rpc.Call) (any, error) {
		t.recordHit(c.Kind, event, t.phrase(c.Kind))
		return action(c)
	})
}

// catch sets a trap that passes the matching request to action. The trap ends when action returns, or when all faults are healed before the
// request arrives.
func (t *Trap) catch(action rpc.Action) {
	var seen atomic.Int64
	t.catchIf(func(rpc.Call) bool { return seen.Add(1) > int64(t.Skip) }, t.phrase(t.Kind), action)
}

// phrase describes a request of the given kind for use in a message. If the trap skips requests, it includes the request's number.
func (t *Trap) phrase(kind request.Kind) string {
	if t.Skip == 0 {
		return kind.Phrase()
	}
	if t.Kind.Key == "" && kind.Key != "" {
		return fmt.Sprintf("%s (%s number %d)", kind.Phrase(), kind.Method, t.Skip+1)
	}
	return fmt.Sprintf("%s (number %d)", kind.Phrase(), t.Skip+1)
}

// client returns what messages call the trap's manager, such as "client 1" or "the job".
func (t *Trap) client() string {
	if t.Manager == 1 && t.IsForJob() {
		return "the job"
	}
	return fmt.Sprintf("client %d", t.Manager)
}

// catchIf is like catch, but only for a request that meets condition. phrase describes such a request in the message if none arrives.
func (t *Trap) catchIf(condition func(rpc.Call) bool, phrase string, action rpc.Action) {
	mayHit := func(c rpc.Call) bool { return t.isArmed() && condition(c) }
	remove := t.requests().TrapIf(t.Manager, t.Kind, mayHit, func(c rpc.Call) (any, error) {
		defer t.over.Store(true)
		return action(c)
	})
	cluster.OnHeal(t.Cluster, func() {
		if remove() {
			t.recordUntested("%s made no %s", t.client(), phrase)
			t.over.Store(true)
		}
	})
}

// holdUntilHealed holds back a write, or the response to a read, until all faults are healed. It is for Go tests, which meanwhile play the
// part that the workload or the rival has in a trial.
func (t *Trap) holdUntilHealed() {
	healed := t.untilHealed()
	t.answer("etcd held one %s", func(c rpc.Call) (any, error) {
		if c.Class() == request.Read {
			response, err := c.Apply(c.Context)
			<-healed.Done()
			return response, err
		}
		<-healed.Done()
		return c.Apply(context.WithoutCancel(c.Context))
	})
}

// EndWatch ends the stream of a watch.
func (t *Trap) EndWatch() {
	t.onWatch("etcd ended its watch of %s", func(_ context.Context, w *rpc.Watch) error { w.End(); return nil })
}

// CompactWatch cancels a watch because of a compaction.
func (t *Trap) CompactWatch() {
	t.onWatch("etcd cancelled its watch of %s for a compaction", func(ctx context.Context, w *rpc.Watch) error {
		t.keepQuiet(w.Request().Keys)
		return w.Compact(ctx)
	})
}

// onWatch calls act with the oldest watch of the trap's kind, as soon as there is one. If the trap is a trial's second fault, it ignores
// the watches that are already open.
func (t *Trap) onWatch(event string, act func(context.Context, *rpc.Watch) error) {
	phrase := t.Kind.Phrase()
	var old []*rpc.Watch
	if t.position == trial.Second {
		phrase = "new " + phrase
		old = t.requests().Watches()
	}

	t.background(func(ctx context.Context) {
		matches := t.requests().Matcher(t.Manager, t.Kind)
		var w *rpc.Watch
		if !t.await(ctx, func() bool {
			if !t.isArmed() {
				return false
			}
			all := slices.DeleteFunc(t.requests().Watches(), func(w *rpc.Watch) bool { return slices.Contains(old, w) })
			i := slices.IndexFunc(all, func(w *rpc.Watch) bool { return w.Manager == t.Manager && matches(w.Request().Kind) })
			if i >= 0 {
				w = all[i]
			}
			return i >= 0
		}) {
			t.recordUntested("client %d had no %s", t.Manager, phrase)
			return
		}
		t.recordHit(w.Request().Kind, event, w.Request().Key)
		if err := act(ctx, w); err != nil {
			t.recordUntested("%v", err)
		}
	})
}

// background calls f in a goroutine, with a context that ends when all faults are healed. The trap ends when f returns.
func (t *Trap) background(f func(context.Context)) {
	ctx := t.untilHealed()
	var running sync.WaitGroup
	running.Go(func() {
		defer t.over.Store(true)
		f(ctx)
	})
	cluster.OnHeal(t.Cluster, running.Wait)
}

// untilHealed returns a context that ends when all faults are healed.
func (t *Trap) untilHealed() context.Context {
	ctx, cancel := context.WithCancel(t.run().Context)
	cluster.OnHeal(t.Cluster, cancel)
	return ctx
}

// await reports whether a condition holds before ctx ends.
func (t *Trap) await(ctx context.Context, holds func() bool) bool {
	return holds() || runstate.PollUntil(ctx, t.run().Timing().Observe, holds) == nil
}

// awaitFor is await with a timeout.
func (t *Trap) awaitFor(ctx context.Context, timeout time.Duration, holds func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return t.await(ctx, holds)
}

// recordHit records in the trial that the fault has hit a request of the given kind. format and args describe the event.
func (t *Trap) recordHit(kind request.Kind, format string, args ...any) {
	event := fmt.Sprintf(format, args...)
	t.run().Note("%s: %s", t.client(), event)
	now := t.run().Elapsed()
	t.run().Recorder.UpdateTrial(func(r *trial.Record) {
		if t.position == trial.Second {
			r.SecondHit = true
			event = r.Event + " and then " + strings.TrimPrefix(event, "etcd ")
		}

		r.Event = event
		r.Manager = t.Manager
		r.Kind = kind
		r.HitAt = now
	})
}

// recordUntested records why the fault has tested nothing.
func (t *Trap) recordUntested(format string, args ...any) {
	why := fmt.Sprintf(format, args...)
	miss := runstate.NewRequirement(runstate.Impact, t.Cluster.Name(), record.Skipped, "%s tested nothing: %s", t.Name, why)
	miss.Missed = t.Text
	t.run().Recorder.AddRequirement(miss)
	t.run().Recorder.UpdateTrial(func(r *trial.Record) { r.Untested = why })
}
