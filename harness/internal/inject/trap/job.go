package trap

import (
	"context"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/inject/rpc"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
)

// refusalTime is how long RefuseFrom refuses requests. It is long enough to exhaust a typical loop of a few retries.
const refusalTime = 20 * time.Second

// IsForJob reports whether the trap's run is a trial of a job.
func (t *Trap) IsForJob() bool { return t.trialRecord().IsOfJob() }

// KillJob applies a write, and never answers it. The trial sees that the trap has fired, and kills the job.
func (t *Trap) KillJob() {
	healed := t.untilHealed()
	t.catch(func(c rpc.Call) (any, error) {
		_, _ = c.Apply(c.Context)
		t.recordHit(c.Kind, "a kill that followed one %s", t.phrase(c.Kind))

		<-healed.Done()
		return nil, healed.Err()
	})
}

// KillJobBefore is KillJob, but the write never reaches etcd.
func (t *Trap) KillJobBefore() {
	healed := t.untilHealed()
	t.catch(func(c rpc.Call) (any, error) {
		t.recordHit(c.Kind, "a kill just before one %s", t.phrase(c.Kind))

		<-healed.Done()
		return nil, healed.Err()
	})
}

// RefuseFrom refuses the trap's request, and then every request except watches, for refusalTime or until all faults are healed.
func (t *Trap) RefuseFrom() {
	seen := 0
	isFirst := func(rpc.Call) bool {
		seen++
		return seen > t.Skip
	}
	isLater := func(c rpc.Call) bool { return seen > t.Skip && c.Class() != request.Watch }

	began := make(chan request.Kind, 1)
	removeFirst := t.requests().TrapIf(t.Manager, t.Kind, isFirst, func(c rpc.Call) (any, error) {
		began <- c.Kind
		return rpc.Refuse(c)
	})
	removeLater := t.requests().TrapAll(t.Manager, isLater, rpc.Refuse)

	t.background(func(ctx context.Context) {
		defer removeFirst()
		defer removeLater()

		select {
		case first := <-began:
			t.recordHit(first, "etcd began to refuse every request at one %s", t.phrase(first))
			t.awaitFor(ctx, refusalTime, func() bool { return false })
		case <-ctx.Done():
			t.recordUntested("%s made no %s", t.client(), t.phrase(t.Kind))
		}
	})
}
