package harness

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/point"
	"github.com/stormwatch/stormwatch/harness/record"
)

// failpointWord describes a member whose fault point has terms that the user wrote.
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

// CheckSwitch returns an error if a fault point that is about to be switched on from outside does not exist in this world, or does not
// support the terms. It may be called from any goroutine.
func (w *World) CheckSwitch(p point.Path, terms string) error {
	return w.run.Board.CheckSwitch(p, terms, w.memberNames())
}

// FollowOutside records, as faults, the fault points that were switched on or off externally since the last call. The world calls it at
// startup. A scenario that allows external switching, for example through failpoint's HTTP handler, must call it repeatedly. The error
// lists the switches that have no effect in this world, such as a misspelt point. They are not recorded.
func (w *World) FollowOutside() error {
	invalid := w.run.Board.CheckOutside(w.knownMemberNames())

	on := map[point.Switch]func(){}
	for _, s := range w.run.Board.Outside() {
		if recordEnd, known := w.externalFaults[s]; known {
			on[s] = recordEnd
			continue
		}
		if err := w.CheckSwitch(s.Path, s.Terms); err != nil {
			invalid = cmp.Or(invalid, err) // only a switch for a removed member is not listed yet
			continue
		}
		member := w.Cluster(s.Cluster).Member(s.Member)
		on[s] = w.run.Recorder.Fault(w.externalFault(member, s))
	}
	for s, recordEnd := range w.externalFaults {
		if _, still := on[s]; !still {
			recordEnd()
		}
	}
	w.externalFaults = on

	if invalid != nil {
		return run.Usage(invalid)
	}
	return nil
}

// knownMemberNames returns memberNames, plus the members in recorded switches. Those were valid, but may have been removed since.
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

// externalFaultsSuffix names the fault points that were switched on from outside, for the error of a cluster that did not start, since they
// may be the cause. It is empty if there are none.
func (w *World) externalFaultsSuffix() string {
	if on := w.run.Board.Outside(); len(on) > 0 {
		return fmt.Sprintf(" with %v enabled externally", on)
	}
	return ""
}

// externalFault returns the fault for an externally enabled fault point. Its scope covers every decision that the terms can produce.
func (w *World) externalFault(m *Member, s point.Switch) record.Fault {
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
