package fault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/inject/trap"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/controller"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/objects"
	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Each of these faults hits the manager's next request of a given kind, such as Put:/shop/*, and then ends by itself.
var (
	refuseRequest = defineTrap("RefuseRequest", "one write, grant, renewal or revocation of the client is refused",
		(*trap.Trap).Refuse)
	loseResponse = defineTrap("LoseResponse", "one write of the client is applied, and answered with a timeout",
		(*trap.Trap).LoseResponse)
	stallRead = defineTrap("StallRead", "one read of the client gets no answer until etcd's own timeout",
		(*trap.Trap).Stall)
	endWatch = defineTrap("EndWatch", "the stream of one watch of the client ends with an error",
		(*trap.Trap).EndWatch)
	compactWatch = defineTrap("CompactWatch", "one watch of the client falls behind a compaction, and is cancelled",
		(*trap.Trap).CompactWatch)
	changeAfterRead = defineTrap("ChangeAfterRead",
		"in a trial, a key changes between the client's read and its watch, and no key changes again",
		func(t *trap.Trap) { t.ChangeAfterRead(false) })
	changeAfterReadBusy = defineTrap("ChangeAfterReadBusy", "as ChangeAfterRead, but another key of the range keeps changing",
		func(t *trap.Trap) { t.ChangeAfterRead(true) })
	holdWrite = defineTrap("HoldWrite", "in a trial, one write of a lock's holder is delayed until its rival has the lock",
		(*trap.Trap).HoldWrite)
	loseLeaseBeforeWrite = defineTrap("LoseLeaseBeforeWrite", "in a trial, a lease is revoked just before one write that uses it",
		(*trap.Trap).LoseLeaseBeforeWrite)
	refuseConnections = defineTrap("RefuseConnections", "in a trial, etcd is unreachable for 7 s from the client's first attempt",
		(*trap.Trap).RefuseConnections)
	killJob = defineTrap("KillJob", "in a trial, a job is killed after one write, and run again",
		(*trap.Trap).KillJob)
	killJobBefore = defineTrap("KillJobBefore", "in a trial, a job is killed just before one write reaches etcd, and run again",
		(*trap.Trap).KillJobBefore)
	refuseFrom = defineTrap("RefuseFrom", "in a trial, a job's requests are refused from one read or write on, for 20 s or until it exits",
		(*trap.Trap).RefuseFrom)
)

// RefuseRequest refuses a manager's next write, grant, renewal or revocation of a kind, such as "Put:/shop/*", or "create:pods" for a
// Kubernetes controller. Managers count from 1. See docs/reference/schedules.md for the kinds; an invalid kind fails the injection.
func RefuseRequest(c *harness.Cluster, manager int, kind string) Fault {
	return refuseRequest.atRequest(c, manager, kind)
}

// LoseResponse lets etcd apply a manager's next write of a kind, such as "CompareAndPut:/shop/*", but answers the write with a timeout.
func LoseResponse(c *harness.Cluster, manager int, kind string) Fault {
	return loseResponse.atRequest(c, manager, kind)
}

// StallRead leaves a manager's next read of a kind, such as "Range:/shop/*", unanswered until etcd's own timeout.
func StallRead(c *harness.Cluster, manager int, kind string) Fault {
	return stallRead.atRequest(c, manager, kind)
}

// EndWatch ends the stream of a manager's watch of a kind, such as "Watch:/shop/*", with an error. Unless the watch requires a leader, the
// fault does this by closing the manager's connections to that member.
func EndWatch(c *harness.Cluster, manager int, kind string) Fault {
	return endWatch.atRequest(c, manager, kind)
}

// CompactWatch lets a manager's watch of a kind, such as "Watch:/shop/*", fall behind a compaction, which cancels it.
func CompactWatch(c *harness.Cluster, manager int, kind string) Fault {
	return compactWatch.atRequest(c, manager, kind)
}

// ChangeAfterRead changes a key after a manager's read of a kind, such as "Range:/shop/*", and before the manager opens its watch. No key
// changes after that, so a manager that misses the change stays stale. It needs [harness.Scenario.Trial].
func ChangeAfterRead(c *harness.Cluster, manager int, kind string) Fault {
	return changeAfterRead.atRequest(c, manager, kind)
}

// ChangeAfterReadBusy is like [ChangeAfterRead], but another key of the range keeps changing.
func ChangeAfterReadBusy(c *harness.Cluster, manager int, kind string) Fault {
	return changeAfterReadBusy.atRequest(c, manager, kind)
}

// HoldWrite delays a lock holder's next write of a kind, such as "Delete:/shop/*", until its rival has the lock. It needs
// [harness.Scenario.Trial].
func HoldWrite(c *harness.Cluster, manager int, kind string) Fault {
	return holdWrite.atRequest(c, manager, kind)
}

// LoseLeaseBeforeWrite waits for a manager's next write of a kind, such as "Put:/shop/*", that uses a lease. It revokes that lease before
// etcd gets the write. It needs [harness.Scenario.Trial].
func LoseLeaseBeforeWrite(c *harness.Cluster, manager int, kind string) Fault {
	return loseLeaseBeforeWrite.atRequest(c, manager, kind)
}

// RefuseConnections makes a cluster unreachable for 7 s from a manager's first attempt to connect. It needs [harness.Scenario.Trial].
func RefuseConnections(c *harness.Cluster, manager int) Fault {
	return Fault{refuseConnections, arguments{cluster: c.Name(), manager: manager}}
}

// KillJob kills a job once etcd has applied its next write of a kind, such as "Put:/shop/*". It needs [harness.Exec.Job].
func KillJob(c *harness.Cluster, manager int, kind string) Fault {
	return killJob.atRequest(c, manager, kind)
}

// KillJobBefore is [KillJob], but etcd never gets the write.
func KillJobBefore(c *harness.Cluster, manager int, kind string) Fault {
	return killJobBefore.atRequest(c, manager, kind)
}

// RefuseFrom refuses a job's next read or write of a kind, and then all its requests but watches, for 20 s or until it exits. It needs
// [harness.Exec.Job].
func RefuseFrom(c *harness.Cluster, manager int, kind string) Fault {
	return refuseFrom.atRequest(c, manager, kind)
}

// atRequest returns a fault of this kind that hits the requests described by text, such as "Put:/shop/*".
func (k *kind) atRequest(c *harness.Cluster, manager int, text string) Fault {
	a := arguments{cluster: c.Name(), manager: manager}
	last := k.params[len(k.params)-1]
	if err := last.parse(text, &a); err != nil {
		// Keep the invalid text, so that Resolve parses it again and reports the error.
		a.target = text
	}
	return Fault{k, a}
}

// writeFaults holds the request faults that can also hit a write of a Kubernetes controller, such as create:pods.
var writeFaults = map[string]writeFault{"RefuseRequest": controller.RefuseWrite, "LoseResponse": controller.LoseWriteResponse}

// countingFaults are the faults that can hit a later request than the next one. For example, Put@2 selects the second Put.
var countingFaults = []string{"RefuseRequest", "LoseResponse", "StallRead", "KillJob", "KillJobBefore", "RefuseFrom"}

// defineTrap registers a kind of fault that sets a trap, which intercepts the next matching request. The record shows the fault as active
// until the trap has handled that request.
func defineTrap(name, about string, set func(*trap.Trap)) (k *kind) {
	return define(name, about, func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		if on.target != "" {
			return writePlan(w, on, writeFaults[name])
		}
		if on.skip > 0 && !slices.Contains(countingFaults, name) {
			err := fmt.Errorf("only %s can count requests: remove the @", strings.Join(countingFaults, ", "))
			return harness.Plan{}, runstate.Usage(err)
		}

		trap := trap.New(name, on.cluster, on.manager, on.request)
		trap.Text = k.print(on.arguments())
		trap.Skip = on.skip
		if faultkind.Of(name).Is(faultkind.Job) && !trap.IsForJob() {
			return harness.Plan{}, runstate.Usage(errors.New("only a trial of a job has this fault: it needs --job and \"trial startup\""))
		}
		if faultkind.Of(name).Is(faultkind.Trial) && !trap.IsJudged() {
			return harness.Plan{}, errors.New("only a trial can judge it: add the line \"trial startup\" or \"trial running\"")
		}
		plan := harness.Plan{Scope: record.Scope{Manager: on.manager}, Lingers: trap.IsActive}
		plan.Do = func(context.Context) (func(context.Context) error, error) { set(trap); return nil, nil }
		if on.request.Class() == request.Read {
			plan.Bound.Lasting = cluster.Requests(on.cluster).Timeout()
		}
		return plan, nil
	})
}

// requestParameter is a kind of request, such as Put:/shop/*, that must belong to one of classes. usual is the method that is used in
// examples, and when no kind is given.
type requestParameter struct {
	classes request.Class
	usual   string
	// ofControllers means that the argument may also be a kind of write of a Kubernetes controller.
	ofControllers bool
}

func (p requestParameter) usage() string {
	return fmt.Sprintf("a kind of request, such as %[1]s or %[1]s:/shop/*", p.usual)
}

func (p requestParameter) print(a arguments) string {
	return cmp.Or(a.target, request.WithOrdinal(a.request.String(), a.skip+1), p.usual)
}

func (p requestParameter) parse(text string, into *arguments) (err error) {
	if p.ofControllers && (text == objects.Untried || objects.HasVerb(text)) {
		return positionParameter{}.parse(text, into)
	}

	kind, ordinal, err := request.CutOrdinal(text)
	if err != nil {
		return err
	}

	into.skip = ordinal - 1
	into.request, err = request.Parse(kind, p.classes)
	return err
}

func (p requestParameter) resolve(_ *harness.World, a arguments, into *resolvedArgs) error {
	into.request, into.target = a.request, a.target
	into.skip = a.skip
	return p.parse(cmp.Or(a.target, a.request.String()), &a)
}

func (requestParameter) clusters(arguments) []string { return nil }
