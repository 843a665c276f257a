package harness

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// failpointWord describes, in messages, a member with a failpoint whose terms the user wrote.
const failpointWord = "under a failpoint"

// memberNames returns the names of the members by cluster.
func (w *World) memberNames() map[string][]string {
	names := map[string][]string{}
	for _, c := range w.clusters {
		for _, m := range c.Members() {
			names[c.Name()] = append(names[c.Name()], m.Name())
		}
	}
	return names
}

// CheckSwitch returns an error if the failpoint p does not exist in this run, or does not support the terms. It is meant for failpoints
// that are about to be enabled from outside the scenario. It may be called from any goroutine.
func (w *World) CheckSwitch(p point.Path, terms string) error {
	return w.run.Board.CheckSwitch(p, terms, w.memberNames())
}

// FollowOutside records as faults the failpoints that were enabled or disabled from outside the scenario since the last call, for example
// through GO_FAILPOINTS. The harness calls it at startup. A scenario that allows later changes, for example through failpoint's HTTP
// handler, must call it repeatedly. The error lists the enabled failpoints that have no effect in this run, such as a misspelt one. Those
// are not recorded.
func (w *World) FollowOutside() error {
	invalid := w.run.Board.CheckOutside(w.knownMemberNames())

	on := map[point.Switch]func(){}
	for _, s := range w.run.Board.Outside() {
		if recordEnd, known := w.externalFaults[s]; known {
			on[s] = recordEnd
			continue
		}
		if err := w.CheckSwitch(s.Path, s.Terms); err != nil {
			// CheckOutside has already listed the invalid failpoints, except for those of a member that has been removed.
			invalid = cmp.Or(invalid, err)
			continue
		}
		member := w.Cluster(s.Cluster).Member(s.Member)
		on[s] = w.run.Recorder.Fault(w.externalFault(member.impl(), s))
	}
	for s, recordEnd := range w.externalFaults {
		if _, still := on[s]; !still {
			recordEnd()
		}
	}
	w.externalFaults = on

	if invalid != nil {
		return runstate.Usage(invalid)
	}
	return nil
}

// knownMemberNames returns the current members by cluster, plus the members that recorded external failpoints refer to. Such a failpoint
// stays valid even if its member has been removed since.
func (w *World) knownMemberNames() map[string][]string {
	names := w.memberNames()
	for s := range w.externalFaults {
		from, to, _ := s.Name.Peers(s.Member)
		for _, name := range []string{s.Member, from, to} {
			if name != "" && !slices.Contains(names[s.Cluster], name) {
				names[s.Cluster] = append(names[s.Cluster], name)
			}
		}
	}
	return names
}

// externalFaultsSuffix returns a phrase that names the externally enabled failpoints, or "" if there are none. It is added to the error of
// a cluster that did not start, because those failpoints may be the cause.
func (w *World) externalFaultsSuffix() string {
	if on := w.run.Board.Outside(); len(on) > 0 {
		return fmt.Sprintf(" with %v enabled externally", on)
	}
	return ""
}

// externalFault returns the fault to record for an externally enabled failpoint. Its scope covers every action that the terms can produce.
func (w *World) externalFault(m *cluster.Member, s point.Switch) record.Fault {
	var switches []Switch
	for _, d := range s.Decisions() {
		switches = append(switches, Switch{Member: m, Point: s.Name, Decision: d})
	}
	return record.Fault{
		Name:  "GO_FAILPOINTS",
		Word:  failpointWord,
		Text:  fmt.Sprintf("GO_FAILPOINTS(%s)", s),
		Scope: scopeOf(w.Bounds(), switches, record.Scope{Cluster: s.Cluster}),
	}
}
