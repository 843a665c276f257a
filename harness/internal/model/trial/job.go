package trial

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/model/request"
)

// JobRecord is what the run of a job adds to its [Record].
type JobRecord struct {
	// Checked means that the user's check has run.
	Checked bool
	// Failures counts the job's processes that exited with a status other than 0.
	Failures int
}

// JobFaults are the faults that a trial of a job may have.
var JobFaults = []string{"RefuseRequest", "LoseResponse", "StallRead", "RefuseConnections"}

// JobTraffic is what a job sends without a fault.
type JobTraffic struct {
	// Clusters are those that it connects to.
	Clusters []string
	// Sites are in the order of their first requests, and Counts has the number of requests of each.
	Sites  []Site
	Counts map[Site]int
}

// Common returns the traffic that both runs had.
func (t JobTraffic) Common(other JobTraffic) JobTraffic {
	common := JobTraffic{Counts: map[Site]int{}}
	for _, c := range t.Clusters {
		if slices.Contains(other.Clusters, c) {
			common.Clusters = append(common.Clusters, c)
		}
	}

	for _, s := range t.Sites {
		if n := min(t.Counts[s], other.Counts[s]); n > 0 {
			common.Sites = append(common.Sites, s)
			common.Counts[s] = n
		}
	}

	return common
}

// Plan returns the trials of a job, the most promising first. A loop over many keys must not use up the trials before the step that
// follows it. So similar requests form a group, the groups take turns, and each begins with its first and its last request.
func (t JobTraffic) Plan() (trials []Trial) {
	for _, c := range t.Clusters {
		trials = append(trials, Trial{Fault: fmt.Sprintf("RefuseConnections(%s, 1)", c), Startup: true, rank: rankOnce})
	}

	sizes := map[Site]int{}
	for _, s := range t.Sites {
		sizes[s.group()] += len(t.ordinals(s))
	}

	seen := map[Site]int{}
	for _, s := range t.Sites {
		group := s.group()
		for _, n := range t.ordinals(s) {
			before := seen[group]
			after := sizes[group] - before - 1
			trials = append(trials, s.jobTrials(n, min(before, after))...)
			seen[group]++
		}
	}

	slices.SortStableFunc(trials, func(a, b Trial) int { return cmp.Or(a.round-b.round, a.rank-b.rank) })
	return trials
}

// group returns the site with only the top folder of its key.
func (s Site) group() Site {
	folder, _, nested := strings.Cut(strings.TrimPrefix(s.Kind.Key, "/"), "/")
	if !nested {
		folder = ""
	}

	s.Kind.Key = folder
	return s
}

// ordinals returns which requests of a site get trials: the first three and the last. One key may be written in several places, such as a
// status at the start and at the end.
func (t JobTraffic) ordinals(s Site) []int {
	if s.Kind.Method == "LeaseKeepAlive" { // their number depends on the job's speed
		return []int{1}
	}

	last := t.Counts[s]
	return slices.Compact([]int{1, min(2, last), min(3, last), last})
}

// jobTrials returns the trials for request n of the site.
func (s Site) jobTrials(n, round int) []Trial {
	trial := func(rank int, fault string) Trial {
		text := fmt.Sprintf("%s(%s, %d, %s)", fault, s.Cluster, s.Manager, request.WithOrdinal(s.Kind.String(), n))
		return Trial{Fault: text, Startup: true, rank: rank, round: round}
	}

	switch s.Kind.Class() {
	case request.Write, request.Swap:
		return []Trial{trial(rankRefusalAtStartup, "RefuseRequest"), trial(rankLostResponse, "LoseResponse")}
	case request.Lease:
		return []Trial{trial(rankRefusal, "RefuseRequest")}
	case request.Read:
		return []Trial{trial(rankStall, "StallRead")}
	}
	return nil
}
