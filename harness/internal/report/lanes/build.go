package lanes

import (
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/report"
)

// sceneOf builds the scene of a run. Clusters with faults come first, the others after them, each in the order of the run.
func sceneOf(run report.Run) scene {
	r := run.Record
	if r == nil {
		return scene{end: 1}
	}
	s := scene{end: max(r.End, 1)}
	var quiet []clusterLanes
	for _, c := range r.Clusters {
		if cl := clusterOf(r, c, s.end); cl.quiet {
			quiet = append(quiet, cl)
		} else {
			s.clusters = append(s.clusters, cl)
		}
	}
	s.clusters = append(s.clusters, quiet...)
	if len(s.clusters) > maxFullClusters {
		for i := range s.clusters {
			s.clusters[i].fold()
		}
	}
	s.marks = marksOf(run)
	return s
}

// maxFullClusters is the most clusters for which all lanes are drawn. If a run has more, a cluster without faults or violations gets only
// its staleness lane.
const maxFullClusters = 3

func (cl *clusterLanes) fold() {
	if cl.quiet {
		cl.members, cl.locks, cl.commits = nil, nil, nil
		for i, m := range cl.managers {
			cl.managers[i] = managerLanes{number: m.number, name: m.name, curve: m.curve, limits: m.limits}
		}
		cl.note += "; only its staleness is drawn"
	}
}

// managersOf returns all managers of a run, numbered from 1. If the run has only one manager, its Number is zero.
func managersOf(r *report.Record) (all []report.Other) {
	if len(r.Others) == 0 {
		return []report.Other{{Managed: r.Managed}}
	}
	return append([]report.Other{{Number: 1, Managed: r.Managed}}, r.Others...)
}

// marksOf returns the instants to highlight. Violations of several checks at one instant are one mark.
func marksOf(run report.Run) (marks []mark) {
	for _, manager := range managersOf(run.Record) {
		number := manager.Number
		if number == 1 {
			// The first manager's list also holds violations that concern the whole run, so its marks are not tied to a manager.
			number = 0
		}
		for _, v := range manager.Violations {
			i := slices.IndexFunc(marks, func(m mark) bool { return m.at == v.At && m.cluster == v.Cluster && m.manager == number })
			switch {
			case i < 0:
				marks = append(marks, mark{
					at: v.At, class: "violation", cluster: v.Cluster, manager: number, checks: []string{v.Check}, isRepeat: v.Repeat,
				})
			case !slices.Contains(marks[i].checks, v.Check):
				marks[i].checks = append(marks[i].checks, v.Check)
				marks[i].isRepeat = marks[i].isRepeat && v.Repeat
			}
		}
	}
	for i := range marks {
		marks[i].text = "✗ " + strings.Join(marks[i].checks, ", ") + " " + timeText(marks[i].at)
	}
	if c := run.Inevitable; c != nil {
		marks = append(marks, mark{at: c.At, class: "cause", text: "◆ cause"})
	}
	return marks
}

func clusterOf(r *report.Record, c report.Cluster, end float64) clusterLanes {
	cl := clusterLanes{name: c.Name}
	managers := managersOf(r)
	for _, f := range r.Faults {
		if onManager := f.Cluster == "" && f.Manager > 0 && hasCluster(managers, f.Manager, c.Name); f.Cluster == c.Name || onManager {
			cl.faults = append(cl.faults, newFaultSpan(r, f, len(managers) > 1, end))
		}
	}
	for _, name := range c.Members {
		cl.members = append(cl.members, memberOf(r, managers, c, name, end))
	}
	for _, commit := range r.Commits {
		if commit.Cluster == c.Name {
			cl.commits = append(cl.commits, commit.At)
		}
	}
	for _, w := range r.Periods {
		if w.Cluster == c.Name {
			cl.violations = append(cl.violations, violation{span{w.From, w.To}, w})
		}
	}
	cl.locks = cl.locksOf(r, managers, end)
	cl.quiet = len(cl.faults) == 0 && len(cl.violations) == 0
	for _, m := range managers {
		lanes := cl.lanesFor(m, end)
		// If the run recorded no commits, the staleness of the view is unknown, so draw no curve.
		if len(r.Commits) == 0 {
			lanes.curve = nil
		}
		lanes.name, lanes.viewless = managerName(r, m.Number), r.Viewless
		lanes.requests = requestsOf(r, max(m.Number, 1), c.Name)
		if len(r.Clusters) == 1 || hasCluster(managers, max(m.Number, 1), c.Name) {
			lanes.effects = cl.effectsOf(m)
		}
		for _, f := range r.Faults {
			if f.Cluster == "" && f.Manager == max(m.Number, 1) && hasCluster(managers, f.Manager, c.Name) {
				lanes.faults = append(lanes.faults, newFaultSpan(r, f, false, end))
			}
		}
		cl.managers = append(cl.managers, lanes)
	}
	cl.note = cl.summary()
	return cl
}

// hasCluster reports whether the manager with this number managed the cluster at any time.
func hasCluster(managers []report.Other, number int, cluster string) bool {
	return slices.ContainsFunc(managers, func(m report.Other) bool {
		return max(m.Number, 1) == number && slices.ContainsFunc(m.Staleness, func(s report.Staleness) bool { return s.Cluster == cluster })
	})
}

// summary returns the note beside a cluster's name, which lists its faults.
func (cl clusterLanes) summary() string {
	var faults []string
	for _, h := range cl.faults {
		if !slices.Contains(faults, h.fault) {
			faults = append(faults, h.fault)
		}
	}
	switch {
	case len(faults) == 0:
		return "no fault here"
	case len(faults) > 4:
		return strings.Join(faults[:4], ", ") + ", …"
	}
	return strings.Join(faults, ", ")
}

// endOr returns to, or the end of the run if to is negative.
func endOr(to, end float64) float64 {
	if to < 0 {
		return end
	}
	return to
}

// memberOf builds the lane of a member, with its roles, the faults on it, and the managers' watches on it.
func memberOf(r *report.Record, managers []report.Other, c report.Cluster, name string, end float64) memberLane {
	m, cluster := memberLane{name: name}, c.Name
	edges := []float64{end}
	for _, l := range r.Leaders {
		if l.Cluster == cluster {
			edges = append(edges, l.At)
		}
	}
	var beliefs []report.Belief
	for _, b := range r.Beliefs {
		if b.Cluster == cluster && b.Member == name {
			beliefs = append(beliefs, b)
			edges = append(edges, b.At)
		}
	}
	m.roles = splitSegments(edges, func(during span) segment { return roleOf(r, beliefs, cluster, name, during) })
	for _, f := range r.Faults {
		others := otherSide(f, name)
		isInMajority := len(others) > 0 && len(f.On)-len(others) > len(c.Members)/2
		if f.Cluster != cluster || !slices.Contains(f.On, name) || isInMajority {
			continue
		}
		h := newFaultSpan(r, f, len(managers) > 1, end)
		if isPartial := len(others) > 0 && len(f.On) < len(c.Members); isPartial {
			h.word += " from " + strings.Join(others, ", ")
		}
		m.faults = append(m.faults, h)
	}
	for _, manager := range managers {
		var watches []span
		for _, w := range manager.Watches {
			if w.Cluster == cluster && w.Member == name {
				watches = append(watches, span{w.Opened, endOr(w.Closed, end)})
			}
		}
		m.watches = append(m.watches, mergeSpans(watches))
	}
	return m
}

// otherSide returns the members from which a partition separates one of its members. It is empty for any other fault.
func otherSide(f report.Fault, member string) []string {
	if !slices.Contains(f.Against, member) {
		return f.Against
	}
	return slices.DeleteFunc(slices.Clone(f.On), func(m string) bool { return slices.Contains(f.Against, m) })
}

// roleOf returns a member's role during a period in which the role did not change. The segment's text is empty if nothing is known about
// the member yet.
func roleOf(r *report.Record, beliefs []report.Belief, cluster, name string, during span) segment {
	leader := ""
	for _, l := range r.Leaders {
		if l.Cluster == cluster && l.At <= during.from {
			leader = l.Member
		}
	}
	var last *report.Belief
	for i := range beliefs {
		if beliefs[i].At <= during.from {
			last = &beliefs[i]
		}
	}
	switch {
	case last == nil && leader != name:
		return segment{span: during}
	case last != nil && last.Down:
		return segment{span: during, class: roleDown, text: "down", short: "down"}
	case leader == name:
		return segment{span: during, class: roleLeader, text: "leads", short: "leads"}
	case last.Leads:
		return segment{span: during, class: roleStaleLeader, text: "still believes it leads", short: "believes"}
	}
	return segment{span: during, class: roleFollower, text: "follows", short: "follows"}
}

// mergeSpans merges spans that overlap or touch.
func mergeSpans(spans []span) (joined []span) {
	var all []disruption.Span
	for _, s := range spans {
		// spans are in milliseconds
		all = append(all, disruption.Span{From: time.Duration(s.from * 1e6), To: time.Duration(s.to * 1e6)})
	}
	for _, s := range disruption.Union(all) {
		joined = append(joined, span{float64(s.From) / 1e6, float64(s.To) / 1e6})
	}
	return joined
}
