package check

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
	"github.com/stormwatch/stormwatch/harness/record"
)

var (
	shopWatch   = trial.Item{Fact: trial.Watches, Name: "/shop/*"}
	shopUpdates = trial.Item{Fact: trial.Updates, Name: "/shop/*"}
	shopSource  = trial.Item{Fact: trial.NewSources, Name: "/shop/*"}
	allWatches  = trial.Item{Fact: trial.AllWatches}
	healthy     = trial.State{shopWatch: 1, shopUpdates: 1, allWatches: 1}
)

// trialWith makes the run a trial whose fault ended at 10 s, after which the manager has 30 s to recover. At 10 s, the manager has no watch
// and receives no updates. samples are its later states.
func trialWith(samples ...trial.Sample) event {
	return func(r *record.Record) {
		r.Trial = &trial.Record{
			Baseline: trial.Baseline{Least: trial.State{shopWatch: 1, shopUpdates: 1}, Most: trial.State{allWatches: 1}},
			Hit:      trial.Hit{Event: "a fault"}, From: at(10), Limit: at(30), Samples: append([]trial.Sample{{At: at(10)}}, samples...),
		}
	}
}

func sample(from float64, s trial.State) trial.Sample { return trial.Sample{At: at(from), State: s} }

func TestRecoveryRequiresTheHealthyState(t *testing.T) {
	checkHistories(t, Recovery{}, []verdictCase{
		{
			name:    "passes if the watch and its updates are back after 2 s",
			history: run(trialWith(sample(12, healthy))), want: record.Passed, evidence: []string{"2s of 30s allowed"},
		},
		{
			name:    "fails if the watch never comes back",
			history: run(trialWith()), want: record.Failed, evidence: []string{`^after a fault, it had no watch of /shop/\* after 30 s$`},
		},
		{
			name:    "passes if the healthy state lasts for one second",
			history: run(trialWith(sample(12, healthy), sample(13, nil))), want: record.Passed,
		},
		{
			name:    "fails if the healthy state lasts for only half a second",
			history: run(trialWith(sample(12, healthy), sample(12.5, nil))), want: record.Failed, evidence: []string{"had no watch"},
		},
		{
			name:    "passes if the manager gets its updates by polling instead of a watch",
			history: run(trialWith(sample(12, trial.State{shopUpdates: 1, shopSource: 1}))), want: record.Passed,
		},
		{
			name:    "fails if the updates only arrive through an older watch",
			history: run(trialWith(sample(12, trial.State{shopUpdates: 1}))), want: record.Failed, evidence: []string{"had no watch"},
		},
		{
			name:    "fails if the watch is back but delivers no update",
			history: run(trialWith(sample(12, trial.State{shopWatch: 1, allWatches: 1}))),
			want:    record.Failed, evidence: []string{"had received no new update of /shop/"},
		},
		{
			name:    "fails if the manager has one more watch than without a fault",
			history: run(trialWith(sample(12, trial.State{shopWatch: 2, shopUpdates: 1, allWatches: 2}))),
			want:    record.Failed, evidence: []string{`had 2 open watches \(at most 1 without a fault\)`},
		},
		{
			name:    "reports the lasting extra watch and not a brief loss of updates just before the limit",
			history: run(trialWith(sample(12, trial.State{shopUpdates: 1, shopSource: 1, allWatches: 2}), sample(39.5, nil))),
			want:    record.Failed, evidence: []string{"it had 2 open watches"},
		},
	})
}

func TestRecoveryWaitsUntilItsLimit(t *testing.T) {
	until := func(now float64, samples ...trial.Sample) (needs []Need) {
		r := run(trialWith(samples...))
		r.End, r.ManagerClose, r.ManagerClosed = at(now), -1, -1
		needs, _ = Needs(r, Wait{Stage: StageRecovery})
		return needs
	}
	require.Equal(t, at(40), until(20)[0].Until)
	require.Empty(t, until(20, sample(19, healthy)))
	require.Greater(t, until(40, sample(39.9, healthy))[0].Until, at(40.9), "a recovery that has begun in time gets its second")
}

func TestOnlyRecoveryJudgesATrial(t *testing.T) {
	verdicts := Judge(run(trialWith(), runProbes(20, 21, 22)))
	require.Len(t, verdicts, 1)
	require.Equal(t, "recovery", verdicts[0].Check)
}

// The user's limit of 30 s is longer than the derived limit of 10 s. The fault ended at 10 s.
func TestLongerUserLimitOfATrialIsOnlyForViews(t *testing.T) {
	key := trial.Item{Fact: trial.Keys, Name: "/k"}
	needsKey := func(r *record.Record) {
		r.Trial.Derived = at(10)
		r.Trial.Least[key] = 1
	}
	withKey := trial.State{shopWatch: 1, shopUpdates: 1, allWatches: 1, key: 1}

	checkHistories(t, Recovery{}, []verdictCase{
		{
			name:    "passes if only the watch takes 20 s",
			history: run(trialWith(sample(12, trial.State{key: 1}), sample(30, withKey)), needsKey), want: record.Passed,
		},
		{
			name: "fails if the key takes 20 s", history: run(trialWith(sample(12, healthy), sample(30, withKey)), needsKey),
			want: record.Failed, evidence: []string{`had no key /k under a lease after 10 s$`},
		},
	})
}
