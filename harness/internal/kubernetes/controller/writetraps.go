package controller

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/apiserver"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/objects"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
)

// writeTrap is a fault that waits for one write of a replica.
type writeTrap struct {
	*replica // set by await
	fault    string
	kind     objects.WriteKind
	// steps is a schedule that reproduces the fault, with %s in place of the kind of write.
	steps string
	// accepts is an optional filter. The trap ignores the writes for which it returns false.
	accepts func(*objects.History, *objects.Write) bool
	// act injects the fault while the replica waits for its response, and returns a description of the event. phrase describes the write.
	act func(w *objects.Write, phrase string) (event string, err error)

	mu   sync.Mutex // held while act runs
	over bool
	done chan error
}

// RefuseWrite blocks until the API server has refused a controller's next write of a kind.
func RefuseWrite(ctx context.Context, p *managers.Process, kind objects.WriteKind) error {
	t := &writeTrap{fault: refuseRequest, kind: kind, steps: "0s RefuseRequest(alpha, 1, %s)"}
	t.act = func(_ *objects.Write, phrase string) (string, error) {
		return "the API server refused one " + phrase, nil
	}
	return t.await(ctx, p, apiserver.Trap{Before: t.before})
}

// LoseWriteResponse blocks until a controller's next write of a kind has been applied, and answered with a timeout.
func LoseWriteResponse(ctx context.Context, p *managers.Process, kind objects.WriteKind) error {
	t := &writeTrap{fault: loseResponse, kind: kind, steps: "0s LoseResponse(alpha, 1, %s)"}
	t.act = func(_ *objects.Write, phrase string) (string, error) {
		// Real etcd returns this error only after an election, so wait that long. By then the controller's cache shows the write, which a
		// correct retry may rely on.
		return "the API server lost the response to one " + phrase, t.group.Run.Sleep(t.group.Run.Timing().Election)
	}
	return t.await(ctx, p, apiserver.Trap{After: t.after})
}

// KillAfterWrite is [managers.Process.Kill] right after a controller's next write of a kind.
func KillAfterWrite(ctx context.Context, p *managers.Process, kind objects.WriteKind) (undo func(context.Context) error, err error) {
	t := &writeTrap{fault: killAfterWrite, kind: kind, steps: "0s for 1s KillAfterWrite(1, %s)"}
	t.act = func(_ *objects.Write, phrase string) (string, error) {
		t.program.Server.Link.Strand()
		return fmt.Sprintf("replica %d was killed right after one %s", t.program.Number, phrase), nil
	}
	if err := t.await(ctx, p, apiserver.Trap{After: t.passAfter}); err != nil {
		return nil, err
	}
	return p.Kill(ctx)
}

// DeleteAfterWrite waits for the controller's next write of the given kind, and deletes that write's parent object before the controller
// receives the response.
func DeleteAfterWrite(ctx context.Context, p *managers.Process, kind objects.WriteKind) error {
	t := &writeTrap{fault: deleteAfterWrite, kind: kind, steps: "0s DeleteAfterWrite(1, %s)"}
	t.accepts = func(h *objects.History, w *objects.Write) bool { return objects.ForDeletion(h, w) >= 0 }
	t.act = func(w *objects.Write, phrase string) (string, error) {
		return "the parent was deleted right after one " + phrase, t.group.deleteParent(ctx, w.Reconcile.Parent)
	}
	return t.await(ctx, p, apiserver.Trap{After: t.passAfter})
}

// await sets the trap, and blocks until it has acted. It returns a [runstate.SkipError] if the write does not come.
func (t *writeTrap) await(ctx context.Context, p *managers.Process, hooks apiserver.Trap) (err error) {
	t.replica, err = replicaOf(p)
	if err != nil {
		return err
	}
	t.done = make(chan error, 1)
	defer t.program.Server.Proxy.SetTrap(hooks)()
	select {
	case err := <-t.done:
		return err
	case <-ctx.Done():
	case <-time.After(reconcileTimeout):
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.over {
		return <-t.done
	}
	t.over = true
	what := t.kind.String()
	if t.kind.Position > 0 {
		what = "write " + what + " for an object that another client had written"
	}
	return t.group.addMiss(t.fault, t.kind.String(), "within %v, replica %d did not get to %s", reconcileTimeout,
		t.program.Number, what)
}

// auditLag is how long the audit logs may take to show a write.
const auditLag = 200 * time.Millisecond

// mayInclude is a quick test of whether r could be the write that the trap waits for. It lets most requests pass without waiting for the
// audit log.
func (t *writeTrap) mayInclude(r apiserver.Request) bool {
	if t.kind.Position > 0 {
		return r.Resource != "events"
	}
	return r.Resource == t.kind.Resource && (r.Verb == t.kind.Verb || r.Verb == "" && t.kind.Verb != objects.Delete)
}

// before is called before a write reaches the API server, and reports whether the trap fired on it.
func (t *writeTrap) before(r apiserver.Request) bool {
	// Wait for the audit log to catch up, because the controller may have seen a new parent before the harness has.
	if !t.mayInclude(r) || t.group.Run.Sleep(auditLag) != nil {
		return false
	}
	history := objects.HistoryOf(t.group.snapshot())
	return t.fire(history, history.Preview(r.Verb, r.Resource, r.Name, r.Body))
}

// after is called once the API server has accepted a write, and reports whether the trap fired on it. It never fires on a write that
// changed nothing, since such a write does not appear in the history.
func (t *writeTrap) after(r apiserver.Request) (acted bool) {
	if !t.mayInclude(r) {
		return false
	}
	sent := t.group.Run.Elapsed() - time.Since(r.Arrived)
	ctx, cancel := context.WithTimeout(t.group.Run.Context, auditLag)
	defer cancel()
	_ = runstate.PollUntil(ctx, auditLag/10, func() bool {
		history := objects.HistoryOf(t.group.snapshot())
		i := slices.IndexFunc(history.Writes, func(w *objects.Write) bool {
			isNamed := w.Name == r.Name || r.Verb == objects.Create && (r.Name == "" || strings.HasPrefix(w.Name, r.Name+"/"))
			return w.Replica == t.program.Number && w.Done >= sent && w.Kind.Resource == r.Resource && isNamed
		})
		acted = i >= 0 && t.fire(history, history.Writes[i])
		return i >= 0
	})
	return acted
}

// passAfter calls after, and always lets the response reach the controller.
func (t *writeTrap) passAfter(r apiserver.Request) (lose bool) {
	t.after(r)
	return false
}

// fire injects the fault if w is the write that the trap waits for, and reports whether it did.
func (t *writeTrap) fire(history *objects.History, w *objects.Write) bool {
	group := t.group
	if !t.kind.Includes(w) || t.accepts != nil && !t.accepts(history, w) || t.kind.After != "" && group.isSpent(history, w) {
		return false
	}
	if !t.mu.TryLock() { // the trap is already firing on another write
		return false
	}
	defer t.mu.Unlock()
	if t.over {
		return false
	}
	t.over = true
	hit := Hit{Hit: audit.Hit{Fault: t.fault, Target: t.kind.String(), At: group.Run.Elapsed(), Steps: fmt.Sprintf(t.steps, t.kind)}}
	if w.Reconcile != nil {
		hit.parent = w.Reconcile.Parent
		hit.Parents = []string{hit.parent.UID}
		hit.reconcile = w.Reconcile.Number
	}
	if t.fault == refuseRequest && w.IsCleanup {
		hit.RefusedCleanup = w.Kind.String()
	}
	var err error
	if hit.Event, err = t.act(w, history.Phrase(w)); err != nil {
		t.done <- group.addMiss(t.fault, hit.Target, "%v", err)
		return false
	}
	group.addHit(hit)
	t.done <- nil
	return true
}
