package schedule

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
)

// This file generates random schedules from seeds. [Draw] first draws the clusters, the members that the
// manager is attached to, whether the clusters must keep their quorum, and the length of the storm, which is the period in which faults
// happen:
//
//	0s     5s to 12s                                  the last end
//	├─calm─┼──────────────── storm ──────────────────┤ the run then continues, until the views are fresh and have stayed so
//
// The storm is a sequence of incidents, which may overlap. An incident is a few steps that belong together, such as resetting the
// connections of every member and compacting meanwhile. The table in draw_incidents.go gives each incident a weight. One incident is a
// single fault of any kind, chosen by the weights in package faultkind. Step lengths are drawn around the timeouts that matter to a
// manager, such as the election timeout, the keepalive interval and the lease TTL; see lengthOf in drawer.go.
//
// If the clusters must keep their quorum, a step that could break it is not added; see draw_quorum.go. Nor is a step that could leave the
// manager only with members that withhold events; see draw_withheld.go. Draw predicts nothing else. If a step turns out to be impossible,
// for example because its member is down, the run leaves it out.
//
// Every fifth storm begins with a stale member in one of several clusters; see draw_several.go. Every tenth begins with a reload that
// changes two clusters at once, and any 250 consecutive seeds cover every pair of changes; see draw_reloads.go.
//
// Every 25th seed gives a trial instead, which is a short run with a single fault that does not fit into a storm; see draw_trials.go.
//
// To change how often something is drawn, change a weight in one of the two tables. To add an incident, add a function and a line.
//
// pgregory.net/rapid is not used: it is made for tests, registers flags, and prefers the first of equal choices, which would distort the
// weights.

// Space limits what a random schedule may contain. The zero value allows every fault, and uses the candidate's default workload.
type Space struct {
	// Faults lists the names of the faults that may be drawn, such as "HangDisk". If it is empty, all of [fault.All] may be drawn.
	Faults []string
	// Workloads lists the names of the workloads to choose from. If it is empty, schedules use the candidate's default workload.
	Workloads []string
	// FixedClusters lists the fixed clusters of a program that cannot be reconfigured; see [harness.Candidate.FixedClusters]. Schedules
	// then use exactly these clusters, without reloads, TLS or authentication. If it is empty, the manager can be reconfigured freely.
	FixedClusters []string
	// StartsOnce means that schedules have one fixed cluster, no second manager and no Close; see [harness.Candidate.StartsOnce].
	StartsOnce bool
	// NoTLS excludes the clusters and faults that need TLS. NoPasswords excludes those that need authentication.
	NoTLS, NoPasswords bool
	// Limit is how long the manager may take to recover. Long faults are extended if they would otherwise end before that time is up.
	Limit time.Duration
}

// timing returns etcd's production timeouts, from which step lengths are derived. A schedule is therefore the same on every engine.
func (Space) timing() bound.Timing { return bound.Production() }

// hasFault reports whether a fault of this name is drawn.
func (s Space) hasFault(name string) bool {
	return len(s.Faults) == 0 || slices.Contains(s.Faults, name)
}

// needsReconfig reports whether an action needs configuration that cannot be passed to the manager.
func (s Space) needsReconfig(a Action) bool {
	_, reload := a.(Apply)
	inject, _ := a.(Inject)
	isFixed := len(s.FixedClusters) > 0
	lacksCredentials := func(name string) bool {
		needs := inject.Fault.Suit(harness.Spec{Name: name})
		lacksTLS := isFixed || s.NoTLS
		lacksPasswords := isFixed || s.NoPasswords
		return needs.TLS && lacksTLS || needs.Auth && lacksPasswords
	}
	return isFixed && reload || slices.ContainsFunc(slices.Concat(s.FixedClusters, clusterNames), lacksCredentials)
}

// needsLifecycle reports whether an action is Rival or Close although the manager can be started only once.
func (s Space) needsLifecycle(a Action) bool {
	return s.StartsOnce && (a == Rival{} || a == Close{})
}

// Draw draws a schedule. The same seed and space give the same schedule.
func Draw(seed uint64, space Space) Schedule {
	if space.StartsOnce {
		space.FixedClusters = clusterNames[:1]
	}

	d := newDrawer(seed, space)
	if isTrial(seed) && d.drawTrial() {
		return d.s
	}
	d.drawClusters()
	d.at = d.between(5*space.timing().Election, 12*space.timing().Election)
	if beginsWithSeveralClusters(seed) {
		d.drawStaleAmongSeveral()
	}
	if beginsWithReloadPair(seed) {
		d.drawReloadPair()
	}
	d.drawIncidents()
	d.drawRequestFault()
	d.stretch()
	s := d.finish()
	s.Generated = true
	return s
}

// clusterNames are the names of the clusters that are drawn.
var clusterNames = []string{"alpha", "beta", "gamma"}

// drawClusters draws the clusters, the members that the manager is attached to, and the workload. Most incidents hit the first cluster. The
// other clusters mainly show whether their views stay fresh meanwhile, and are removed and added back by reloads. A single member is enough
// for that, so they usually have only one.
func (d *drawer) drawClusters() {
	sizes, names, secured := []int{86, 6, 8}, d.space.FixedClusters, 0
	if len(names) == 0 {
		names, secured = clusterNames[:1+d.weighted(20, 68, 12)], 6
	}
	for _, name := range names {
		spec := harness.Spec{Name: name, Members: []int{3, 1, 5}[d.weighted(sizes...)]}
		spec.TLS = d.chance(secured) && !d.space.NoTLS
		spec.Auth = d.chance(secured) && !d.space.NoPasswords
		d.s.Clusters = append(d.s.Clusters, spec)
		sizes = []int{20, 80}
	}
	d.drawWatch()
	d.drawWorkload()
	// Only some schedules keep the quorum, because that rules out every fault that stops the member of a single-member cluster.
	d.keepQuorum = d.chance(60)
}

func (d *drawer) drawWorkload() {
	if len(d.space.Workloads) > 0 {
		d.s.Run.Workload = pick(d, d.space.Workloads)
	}
}

// drawWatch draws where the manager is attached: to a member of the first cluster, and sometimes of others too.
func (d *drawer) drawWatch() {
	d.s.Watch = nil
	for i, c := range d.s.Clusters {
		if i > 0 && !d.chance(30) {
			continue
		}
		m := harness.RoleLeader
		switch d.weighted(60, 20, 20) {
		case 1:
			if c.Members > 1 {
				m = harness.RoleFollower
			}
		case 2:
			m = fmt.Sprintf("m%d", 1+d.IntN(c.Members))
		}
		d.s.Watch = append(d.s.Watch, harness.Ref{Cluster: c.Name, Member: m})
	}
}

// drawIncidents draws incidents until the period for faults is used up, and sometimes ends by closing the manager.
func (d *drawer) drawIncidents() {
	t := d.space.timing()
	d.limit = d.at + d.between(t.LeaseTTL/2, 4*t.LeaseTTL)
	first := d.s.Clusters[0].Name
	for tries := 0; tries < 30 && d.at < d.limit; tries++ {
		c := first
		if d.chance(25) {
			c = pick(d, d.s.Clusters).Name
		}
		before := len(d.s.Steps)
		d.incident(c)
		if len(d.s.Steps) > before {
			d.advance()
		}
	}
	if d.chance(30) {
		closeDuringFault(d, first)
	}
}

// finish completes the schedule, and configures the clusters as its faults require.
func (d *drawer) finish() Schedule {
	s := d.s
	s.Clusters = slices.Clone(s.Clusters)
	for _, step := range s.Steps {
		if inject, ok := step.Action.(Inject); ok {
			for j := range s.Clusters {
				s.Clusters[j] = inject.Fault.Suit(s.Clusters[j])
			}
		}
	}
	s.About = []string{"Drawn. Each cluster keeps its quorum."}
	if !keepsQuorum(s) {
		s.About = []string{"Drawn. A cluster may lose its quorum."}
	}
	return s
}

func newDrawer(seed uint64, space Space) *drawer {
	return &drawer{Rand: rand.New(rand.NewPCG(seed, 1)), seed: seed, space: space, usedIncidents: map[int]bool{}}
}
