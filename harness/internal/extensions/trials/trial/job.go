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
	// Revoked means that leases were revoked, in place of the wait for their expiry.
	Revoked bool
	// LongLock means that one of them had a key, and outlasted the user's limit.
	LongLock bool
	// EarlySuccess means that a rerun exited with status 0 while the check failed.
	EarlySuccess bool
	// StoppedEarly means that the trial has failed before its limit, since its reruns changed nothing.
	StoppedEarly bool
}

// IsOfJob reports whether r is the record of a job. r may be nil.
func (r *Record) IsOfJob() bool { return r != nil && r.Job != nil }

// JobFaults are the faults that a trial of a job may have.
var JobFaults = []string{"RefuseRequest", "LoseResponse", "StallRead", "RefuseConnections", "KillJob", "KillJobBefore", "RefuseFrom"}

// JobTraffic is what a job sends without a fault.
type JobTraffic struct {
	// Clusters are those that it connects to.
	Clusters []string
	// Requests has the site of each request, in order.
	Requests []Site
	// Secret has the sites whose key holds a secret, which no trial may name.
	Secret map[Site]bool
}

// JobPlan has the trials of a job.
type JobPlan struct {
	// Trials are sorted, the most promising first.
	Trials []Trial
	// Sites are those that both healthy runs had equally often.
	Sites []Site

	targets  []target
	unsteady []string // the methods that one healthy run used more often than the other
}

// target is one request of a job. Its site has no key if that differs between runs, or holds a secret.
type target struct {
	Site
	// ordinal counts the requests of its site, and position those of its method, from 1.
	ordinal, position int
}

func (t target) String() string { return request.WithOrdinal(t.Kind.String(), t.ordinal) }

// PlanJob plans trials for each position at which both healthy runs had a request. A trial names the key too if it can, since requests
// that are sent in parallel change their positions.
func PlanJob(first, second JobTraffic) *JobPlan {
	p := &JobPlan{}
	for _, c := range first.Clusters {
		if slices.Contains(second.Clusters, c) {
			p.Trials = append(p.Trials, Trial{Fault: fmt.Sprintf("RefuseConnections(%s, 1)", c), Startup: true})
		}
	}

	p.findTargets(first, second)

	// A loop over many keys must not use up the trials before the step that follows it. So similar requests form a group, the groups take
	// turns, and each begins with its first and its last request.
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
		case s.isRenewal() && position > 1: // their number depends on the job's speed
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

// group returns the site with only the top folder of its key.
func (s Site) group() Site {
	folder, _, nested := strings.Cut(strings.TrimPrefix(s.Kind.Key, "/"), "/")
	if !nested {
		folder = ""
	}

	s.Kind.Key = folder
	return s
}

// trials returns the trials of a request that is depth steps from the nearer end of its group.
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

// firstTrialLead is how many requests of a group get their first trial, for each one that gets its others.
const firstTrialLead = 16

// Requests names the job's requests as a schedule does.
func (p *JobPlan) Requests() (names []string) {
	for _, t := range p.targets {
		names = append(names, t.String())
	}

	return names
}

// Untried names the requests that none of the first n trials hits.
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
