package trial

import (
	"fmt"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/model/request"
)

// Position is the place of a fault in its trial.
type Position int

// A trial has only one fault, or a second one that hits the recovery from the first.
const (
	Only Position = iota
	First
	Second
)

// The names of the faults that a trial with two may have.
var (
	FirstFaults  = []string{"LoseLease", "EndWatch", "CompactWatch"}
	SecondFaults = []string{"RefuseRequest", "LoseResponse", "StallRead", "EndWatch", "CompactWatch", "LoseLeaseBeforeWrite"}
)

// Recovered is how a client has recovered from one of [FirstFaults].
type Recovered struct {
	// Name, Expression and Cluster are those of the fault.
	Name, Expression, Cluster string
	// Requests are those with which it has recovered.
	Requests []Site
}

// FollowUps returns the trials that build on recoveries, for a client with some sites. Each recovery gets its turn before any gets the
// next.
func FollowUps(recoveries []Recovered, sites []Site) (trials []Trial) {
	// One lost connection ends all watches, so the recoveries from one kind of fault may share their requests.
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

		isRegistration := s.Leased && !s.IsRoutine(sites) // a routine write needs no first fault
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

// IsRoutine reports whether the instance makes this kind of request once it runs, according to the sites of healthy runs.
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

// fault returns the expression of the named fault at the site.
func (s Site) fault(name string) string {
	return fmt.Sprintf("%s(%s, %d, %s)", name, s.Cluster, s.Manager, s.Kind)
}
