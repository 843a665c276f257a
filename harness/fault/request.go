package fault

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/kinds"
	"github.com/stormwatch/stormwatch/harness/internal/managers"
	"github.com/stormwatch/stormwatch/harness/internal/request"
	"github.com/stormwatch/stormwatch/harness/internal/traps"
	"github.com/stormwatch/stormwatch/harness/internal/writes"
	"github.com/stormwatch/stormwatch/harness/record"
)

// These faults hit a manager's next request of a kind, such as Put:/shop/*, and end by themselves. [Parse] makes them.
var (
	_ = defineTrap("RefuseRequest", "one write, grant, renewal or revocation of the client is refused", (*traps.Trap).Refuse)
	_ = defineTrap("LoseResponse", "one transaction of the client is applied, and answered with a timeout", (*traps.Trap).LoseResponse)
	_ = defineTrap("StallRead", "one read of the client gets no answer until etcd's own timeout", (*traps.Trap).Stall)
	_ = defineTrap("EndWatch", "the stream of one watch of the client ends with an error", (*traps.Trap).EndWatch)
	_ = defineTrap("CompactWatch", "one watch of the client falls behind a compaction, and is cancelled", (*traps.Trap).CompactWatch)
	_ = defineTrap("ChangeAfterRead", "in a trial, a key changes between the client's read and its watch, and no key changes again",
		func(t *traps.Trap) { t.ChangeAfterRead(false) })
	_ = defineTrap("ChangeAfterReadBusy", "as ChangeAfterRead, but another key of the range keeps changing",
		func(t *traps.Trap) { t.ChangeAfterRead(true) })
	_ = defineTrap("HoldWrite", "in a trial, one write of a lock's holder is delayed until its rival has the lock", (*traps.Trap).HoldWrite)
	_ = defineTrap("RefuseConnections", "in a trial, etcd is unreachable for 7 s from the client's first attempt",
		(*traps.Trap).RefuseConnections)
)

// writeFaults are those that can also hit a write of a Kubernetes controller, such as create:pods.
var writeFaults = map[string]writeFault{"RefuseRequest": managers.RefuseWrite, "LoseResponse": managers.LoseWriteResponse}

// defineTrap makes a kind of fault that sets a trap. The record shows it as active until the trap has dealt with its request.
func defineTrap(name, about string, set func(*traps.Trap)) *kind {
	return define(name, about, func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		if on.target != "" {
			return writePlan(w, on, writeFaults[name])
		}
		trap := &traps.Trap{Name: name, Cluster: on.cluster, Manager: on.manager, Kind: on.request}
		if kinds.Of(name).Is(kinds.Trial) && !trap.InTrial() {
			return harness.Plan{}, errors.New("only a trial can judge it: add the line \"trial startup\" or \"trial running\"")
		}
		plan := harness.Plan{Scope: record.Scope{Manager: on.manager}, Lingers: trap.IsActive}
		plan.Do = func(context.Context) (func(context.Context) error, error) { set(trap); return nil, nil }
		if on.request.Class() == request.Read {
			plan.Allowance.Lasting = cluster.Requests(on.cluster).Timeout()
		}
		return plan, nil
	})
}

// requestParameter is a kind of request of some classes. The usual method stands in for a missing one.
type requestParameter struct {
	classes request.Class
	usual   string
	// ofControllers means that it may also be a kind of write of a Kubernetes controller.
	ofControllers bool
}

func (p requestParameter) usage() string {
	return fmt.Sprintf("a kind of request, such as %[1]s or %[1]s:/shop/*", p.usual)
}

func (p requestParameter) print(a arguments) string {
	return cmp.Or(a.target, a.request.String(), p.usual)
}

func (p requestParameter) parse(text string, into *arguments) (err error) {
	if p.ofControllers && (text == writes.Untried || writes.HasVerb(text)) {
		return positionParameter{}.parse(text, into)
	}
	into.request, err = request.Parse(text, p.classes)
	return err
}

func (requestParameter) resolve(_ *harness.World, a arguments, into *resolvedArgs) error {
	into.request, into.target = a.request, a.target
	return nil
}

func (requestParameter) clusters(arguments) []string { return nil }
