// Package flawed has the managers (etcd clients under test) that test the harness. Most have one known mistake each, which a check must
// catch. A few are correct, and no check may fail them. Begin with the table in table.go; traits.go describes each mistake.
//
//	a design ── one trait changed ──► a flawed manager ── run through the catalogue ──► the check in Candidate.Caught
//
// The managers of [All] are built from one small manager with switchable traits, which follows the workload's prefixes. Most share the
// design of [Sound]: one client per member, and a registration key. In the simpler designs, a single client chooses the members.
//
// [Owners] returns the managers that compete for locks, and [Shapes] returns correct managers with other designs.
package flawed

import (
	"github.com/stormwatch/stormwatch/fakes/services"
	"github.com/stormwatch/stormwatch/fakes/tidb"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
)

// All returns the flawed managers, grouped by mistake. Most of the mistakes come from real programs.
func All() []harness.Candidate { return candidates(table()) }

// Naive reads and watches with a client in its default configuration, as most programs do at first.
func Naive() harness.Candidate { return All()[0] }

// Sound returns a small, correct manager, from which most flawed managers differ in one trait. It must pass every scenario, or a flawed
// manager's failure could not be attributed to its mistake.
func Sound() harness.Candidate {
	return row{
		name:    "sound",
		summary: "A small client with no known bugs. Most flawed ones differ from it in one detail.",
	}.candidate()
}

// row is a manager of the table: a design with one mistake.
type row struct {
	name, summary string
	// caught names the check that must find the mistake, and proof names a scenario in which it does. late explains why the mistake shows
	// only in a run of full length, and is empty if a brief run is enough.
	caught, proof, late string
	// design is the base to which the mistake is added. The zero value means the design of [Sound].
	design design
	// timing changes the manager's intervals, mutate changes its traits, and wrap wraps the finished manager. Each may be nil.
	timing func(own *bound.Manager)
	mutate func(*traits)
	wrap   func(harness.Manager, harness.Setup) harness.Manager
	// workloads lists the supported workloads, with the default first. If it is nil, they are tidb and services.
	workloads []*harness.Workload
	// kinds lists the kinds of entry that the manager's view contains. If it is nil, the view has all kinds.
	kinds []string
}

func candidates(rows []row) []harness.Candidate {
	list := make([]harness.Candidate, len(rows))
	for i, r := range rows {
		list[i] = r.candidate()
	}
	return list
}

func (r row) candidate() harness.Candidate {
	if r.design.traits == nil {
		r.design = sound
	}
	c := harness.Candidate{
		Name: r.name, Summary: r.summary, Caught: r.caught, Proof: r.proof, BuiltInName: r.name,
		New: r.newManager, Timing: r.intervals, Workloads: r.workloads, Kinds: r.kinds,
	}
	if r.late != "" {
		c.Late = map[string]string{r.proof: r.late}
	}
	if c.Workloads == nil {
		c.Workloads = []*harness.Workload{tidb.Workload(), services.Workload()}
	}
	return c
}

// intervals returns the suggested intervals that the manager uses.
func (r row) intervals(suggested bound.Manager) bound.Manager {
	own := r.design.intervals(suggested)
	if r.timing != nil {
		r.timing(&own)
	}
	return own
}

func (r row) newManager(s harness.Setup) (harness.Manager, error) {
	t := r.design.traits(s.Timing)
	if r.mutate != nil {
		r.mutate(&t)
	}
	m := t.newManager(s)
	if r.wrap != nil {
		m = r.wrap(m, s)
	}
	return m, nil
}
