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
	// Runs counts the job's processes. Failing means that the last one exited with a status other than 0.
	Runs    int
	Failing bool
	// Revoked means that the harness revoked leases instead of waiting for them to expire.
	Revoked bool
	// LongLock means that a revoked lease had a key attached, and a TTL longer than the user limit.
	LongLock bool
	// EarlySuccess means that a rerun exited with status 0 while the check failed.
	EarlySuccess bool
	// StoppedEarly means that the trial was failed before its limit had passed, since its reruns changed nothing.
	StoppedEarly bool
}

// IsOfJob reports whether r is the record of a job. r may be nil.
func (r *Record) IsOfJob() bool { return r != nil && r.Job != nil }

// JobFaults are the faults that a trial of a job may have.
var JobFaults = []string{"RefuseRequest", "LoseResponse", "StallRead", "RefuseConnections", "KillJob", "KillJobBefore", "RefuseFrom"}

// JobTraffic is what a job sends without a fault.
type JobTraffic struct {
	// Clusters are the clusters that the job connects to.
	Clusters []string
	// Requests has the site of each request, in order.
	Requests []Site
	// Secret holds the sites whose key contains a secret. A trial's schedule must not name such a key.
	Secret map[Site]bool
}

// JobPlan has the trials of a job.
type JobPlan struct {
	// Trials are sorted, the most promising first.
	Trials []Trial
	// Sites are the kinds of request that both healthy runs made equally often.
	Sites []Site

	targets  []target
	unsteady []string // the methods that one healthy run used more often than the other
}

// target is one request of a job that a fault can hit. Its Site has no key if the key differs between runs, or contains a secret.
type target struct {
	Site
	// ordinal is the request's number among those of the same Site, and position among those of the same method. Both count from 1.
	ordinal, position int
}

func (t target) String() string { return request.WithOrdinal(t.Kind.String(), t.ordinal) }

// PlanJob plans trials for each request that a job made in both healthy runs. A trial selects its request by key if possible, and otherwise
// by position, which is less reliable if the job sends requests in parallel.
func PlanJob(first, second JobTraffic) *JobPlan {
	p := &JobPlan{}
	for _, c := range first.Clusters {
		if slices.Contains(second.Clusters, c) {
			p.Trials = append(p.Trials, Trial{Fault: fmt.Sprintf("RefuseConnections(%s, 1)", c), Startup: true})
		}
	}

	p.findTargets(first, second)

	// The number of trials is limited, and a loop over many keys must not use them all up. So requests with the same method and top-level
	// prefix form a group, the groups take turns, and each group begins with its first and its last request.
	sizes := map[Site]int{}
	for _, t := range p.targets {
		sizes[t.group()]++
	}

	seen := map[Site]int{}
	for _, t := range p.targets {
		before := seen[t.group()]
		after := sizes[t.group()] - before - 1
		p.Trials = append(p.Trials, t.trials(min(before, after))...)
		seen[t.group()]++
	}

	slices.SortStableFunc(p.Trials, func(a, b Trial) int { return cmp.Or(a.round-b.round, a.rank-b.rank) })
	return p
}

func (p *JobPlan) findTargets(first, second JobTraffic) {
	inFirst := first.counts()
	inSecond := second.counts()

	seen := siteCounts{}
	for _, s := range first.Requests {
		seen.add(s)
		method := s.withoutKey()
		position := seen[method]

		switch {
		case s.isRenewal() && position > 1: // the number of renewals depends on the job's speed
		case inFirst[s] == inSecond[s] && !first.Secret[s]:
			p.targets = append(p.targets, target{s, seen[s], position})
			if seen[s] == 1 {
				p.Sites = append(p.Sites, s)
			}
		case position <= inSecond[method]:
			p.targets = append(p.targets, target{method, position, position})
		}
	}

	for _, s := range slices.Concat(first.Requests, second.Requests) {
		differs := inFirst[s.withoutKey()] != inSecond[s.withoutKey()] && !s.isRenewal()
		if differs && !slices.Contains(p.unsteady, s.Kind.Method) {
			p.unsteady = append(p.unsteady, s.Kind.Method)
		}
	}
}

// siteCounts counts requests by their site, and by their site without its key.
type siteCounts map[Site]int

func (c siteCounts) add(s Site) {
	c[s]++
	if s.Kind.Key != "" {
		c[s.withoutKey()]++
	}
}

func (t JobTraffic) counts() siteCounts {
	counts := siteCounts{}
	for _, s := range t.Requests {
		counts.add(s)
	}

	return counts
}

func (s Site) isRenewal() bool { return s.Kind.Method == "LeaseKeepAlive" }

func (s Site) withoutKey() Site {
	s.Kind.Key = ""
	return s
}

// group returns the site with its key reduced to the first path segment, so that similar requests compare equal.
func (s Site) group() Site {
	folder, _, nested := strings.Cut(strings.TrimPrefix(s.Kind.Key, "/"), "/")
	if !nested {
		folder = ""
	}

	s.Kind.Key = folder
	return s
}

// trials returns the trials for one request. depth is the request's distance from the start or the end of its group, whichever is nearer. A
// greater depth gives the trials a lower priority.
func (t target) trials(depth int) (trials []Trial) {
	var faults []string
	switch t.Kind.Class() {
	case request.Write, request.Swap:
		faults = []string{"RefuseRequest", "LoseResponse", "KillJob", "RefuseFrom", "KillJobBefore"}
	case request.Lease:
		faults = []string{"RefuseRequest"}
	case request.Snapshot:
		faults = []string{"RefuseRequest", "RefuseFrom"}
	case request.Read:
		faults = []string{"StallRead", "RefuseFrom"}
	}

	for rank, fault := range faults {
		one := Trial{Fault: fmt.Sprintf("%s(%s, 1, %s)", fault, t.Cluster, t), Startup: true, rank: rank, round: depth, target: t}
		if t.Kind.Key != "" {
			one.ByPosition = fmt.Sprintf("%s(%s, 1, %s)", fault, t.Cluster, request.WithOrdinal(t.Kind.Method, t.position))
		}
		if rank > 0 {
			one.round *= firstTrialLead
		}
		trials = append(trials, one)
	}

	return trials
}

// firstTrialLead favors breadth over depth. A group's requests get their first kind of fault 16 times as fast as they get the other kinds.
const firstTrialLead = 16

// Requests returns the job's requests in the notation of a schedule.
func (p *JobPlan) Requests() (names []string) {
	for _, t := range p.targets {
		names = append(names, t.String())
	}

	return names
}

// Untried returns descriptions of the requests that none of the first n trials targets.
func (p *JobPlan) Untried(n int) (names []string) {
	tried := map[target]bool{}
	for _, t := range p.Trials[:n] {
		tried[t.target] = true
	}

	for _, t := range p.targets {
		if !tried[t] {
			names = append(names, t.String())
		}
	}
	for _, method := range p.unsteady {
		names = append(names, "each "+method+" that only one healthy run made")
	}

	return names
}
