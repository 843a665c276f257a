package harness

import (
	"context"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Go code that uses only its first endpoint cannot be placed on another member, and cannot leave its own. It would fail many scenarios
// under many names. So it is judged as if it had declared [Candidate.OneEndpoint], and gets the one problem one-endpoint.

// usesOneEndpoint reports whether the run r has failed, and the code uses only its first endpoint without declaring that. If the run makes
// that likely, a short run finds out: the first member refuses connections, and the code must connect to another.
func usesOneEndpoint(ctx context.Context, e Engine, s Scenario, c Candidate, o Options, r *Result) bool {
	isLab := o.OnWorkloadChange != nil
	onlyLeaks := !slices.ContainsFunc(r.Failed(), func(v record.Verdict) bool { return v.Check != rule.Leaks })
	if r.Outcome != record.Failed || onlyLeaks {
		return false
	}
	hasChoice := !c.OneEndpoint && len(s.Clusters[0].Names()) > 1
	canRepeat := !c.kind().Separate && !isLab && s.trial == nil
	if !hasChoice || !canRepeat {
		return false
	}
	// Each change of the target may put another member first. With a password, the client that the code receives connects to all members
	// in order to log in, even if the code never uses it.
	first := s.Clusters[0]
	if !first.Auth && len(connectedMembers(r.Record)) > 1+len(r.Record.TargetChanges) {
		return false
	}

	o.Logs = ""
	probe := Scenario{Name: "refuse-first-endpoint", Clusters: []Spec{{Name: first.Name, Members: first.Members}}}
	ran := onEngine(ctx, e, probe, c, o, func(w *World) {
		defer w.close()
		if w.open(e) {
			w.try(w.startWithoutFirstMember)
		}
	})
	hasDialed := slices.ContainsFunc(ran.record.Traffic, func(t delivery.Traffic) bool { return t.Dials > 0 })
	return hasDialed && len(connectedMembers(ran.record)) == 0 && ctx.Err() == nil
}

// startWithoutFirstMember starts the manager while the first of its endpoints refuses connections, and waits until it has connected to
// another. That member keeps refusing until the world is closed.
func (w *World) startWithoutFirstMember() {
	members := w.clusters[0].Members()
	w.refuseConnections(members[:1])
	_, _, _ = w.managers.Start() // a manager that gets no data may fail to start
	w.await(2*w.Bounds().Start(len(members)), func() bool { return len(runstate.FromRecord(w.run.Recorder, connectedMembers)) > 0 })
}

// connectedMembers returns the members of the first cluster to which the first manager has ever had a connection.
func connectedMembers(r *record.Record) (members []string) {
	for _, c := range r.Connections {
		if c.Cluster == r.Clusters[0].Name && !slices.Contains(members, c.Member) {
			members = append(members, c.Member)
		}
	}
	return members
}

// reportOneEndpoint fails the run if the code was found to use only one endpoint.
func (w *World) reportOneEndpoint() {
	if w.candidate.hidesOneEndpoint {
		e := runstate.NewRequirement(runstate.Start, "", record.Failed,
			"while the first of its endpoints refused connections, it dialed no other member of %s", w.clusters[0])
		e.Rule = rule.OneEndpoint
		w.run.Recorder.AddRequirement(e)
	}
}
