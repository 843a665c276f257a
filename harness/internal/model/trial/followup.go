package trial

import (
	"fmt"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/model/request"
)

// Position says whether a fault is the only one in its trial, or the first or second of two.
type Position int

// A trial has either one fault, or two, of which the second hits the client's recovery from the first.
const (
	Only Position = iota
	First
	Second
)

// FirstFaults and SecondFaults are the names of the faults that may come first and second in a trial with two faults.
var (
	FirstFaults  = []string{"LoseLease", "EndWatch", "CompactWatch"}
	SecondFaults = []string{"RefuseRequest", "LoseResponse", "StallRead", "EndWatch", "CompactWatch", "LoseLeaseBeforeWrite"}
)

// Recovered is how a client has recovered from one of [FirstFaults].
type Recovered struct {
	// Name, Expression and Cluster describe the fault. Expression is its text in a schedule.
	Name, Expression, Cluster string
	// Requests are the kinds of request that the client made to recover.
	Requests []Site
}

// FollowUps returns the trials that inject a second fault during one of the given recoveries. sites are the client's requests in healthy
// runs. The trials are interleaved, so that each recovery gets one before any gets a second.
func FollowUps(recoveries []Recovered, sites []Site) (trials []Trial) {
	// Plan each second fault only once for each kind of first fault. One lost connection ends all watches, so the recoveries from different
	// EndWatch faults often consist of the same requests.
	type pair struct{ firstName, second string }
	planned := map[pair]bool{}

	for _, r := range recoveries {
		round := 0
		for _, second := range r.secondFaults(sites) {
			if p := (pair{r.Name, second}); !planned[p] {
				planned[p] = true
				trials = append(trials, Trial{Fault: r.Expression + "; " + second, round: round})
				round++
			}
		}

		if r.Name == "LoseLease" {
			trials = append(trials, leasedWriteTrials(r.Cluster, sites)...)
		}
	}

	slices.SortStableFunc(trials, func(a, b Trial) int { return a.round - b.round })
	return trials
}

// secondFaults returns the faults that make a request of the recovery fail.
func (r Recovered) secondFaults(sites []Site) (faults []string) {
	for _, s := range r.Requests {
		switch s.Kind.Class() {
		case request.Read:
			faults = append(faults, s.fault("StallRead"))
		case request.Watch:
			faults = append(faults, s.fault("EndWatch"))
		default:
			faults = append(faults, s.fault("RefuseRequest"))
		}

		isRegistration := s.Leased && !s.IsRoutine(sites) // a routine write is tested without a first fault
		if isRegistration && r.Name == "LoseLease" {
			faults = append(faults, s.fault("LoseLeaseBeforeWrite"))
		}
	}

	return faults
}

// leasedWriteTrials returns a trial for each site of a cluster that writes under a lease.
func leasedWriteTrials(cluster string, sites []Site) (trials []Trial) {
	for _, s := range sites {
		if s.Leased && s.Cluster == cluster {
			trials = append(trials, Trial{Fault: s.fault("LoseLeaseBeforeWrite"), Startup: s.Startup, round: len(trials)})
		}
	}

	return trials
}

// IsRoutine reports whether the instance also makes this kind of request in healthy runs, after its startup.
func (s Site) IsRoutine(healthy []Site) bool {
	for _, other := range healthy {
		sameClient := other.Cluster == s.Cluster && other.Manager == s.Manager
		sameRequest := sameClient && other.Kind == s.Kind
		if sameRequest && !other.Startup {
			return true
		}
	}

	return false
}

// fault returns the schedule expression that injects the named fault at the site.
func (s Site) fault(name string) string {
	return fmt.Sprintf("%s(%s, %d, %s)", name, s.Cluster, s.Manager, s.Kind)
}
