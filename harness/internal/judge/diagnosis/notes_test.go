package diagnosis

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/judge/check"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/record"
)

// stalledUntil returns a run with a fault from 20 s to 60 s. The view shows no update from the start of the fault until the time fresh.
func stalledUntil(fresh time.Duration) *record.Record {
	r := record.Empty()
	r.Timing = bound.Production()
	r.End = second(100)
	r.Clusters = []record.Cluster{{Name: "alpha", Members: []string{"m1", "m2", "m3"}}}
	r.Kinds = []record.Kind{{Name: "counter"}}
	r.Tenures = []record.Tenure{{Cluster: "alpha", To: -1}}
	r.Faults = []record.Fault{{Name: "HangDisk", From: second(20), To: second(60), Scope: record.ScopeOf("alpha", 0, "m1")}}

	for at := time.Second; at < r.End; at += time.Second {
		change := record.Change{Subject: record.Subject{Kind: "counter"}, Value: strconv.Itoa(int(at))}
		r.Commits = append(r.Commits, record.Commit{Begun: at, At: at, Cluster: "alpha", Subject: change.Subject, Value: change.Value})

		shown := at
		if at > second(20) {
			shown = max(at, fresh)
		}
		r.Views = append(r.Views, record.View{At: shown, Cluster: "alpha", Changes: []record.Change{change}})
	}
	return r
}

func freshnessFailure(t *testing.T, r *record.Record) record.Verdict {
	verdicts := check.JudgeBy(r, check.Freshness{})
	require.Equal(t, record.Failed, verdicts[0].Outcome, verdicts[0])
	Apply(r, verdicts)
	return verdicts[0]
}

func TestWithinIsNamedOnlyForUnaidedRecovery(t *testing.T) {
	require.Contains(t, freshnessFailure(t, stalledUntil(second(45))).Symptom, "during HangDisk; to accept that, set Within")

	promised := stalledUntil(second(45))
	promised.Faults[0].Bound = record.FailoverBound{Name: record.UserLimit, Recovery: second(20)}
	for name, r := range map[string]*record.Record{
		"does not suggest Within if the view recovers just as the fault ends": stalledUntil(second(60)),
		"does not suggest Within if the view recovers after the fault":        stalledUntil(second(61)),
		"does not suggest Within if the view never recovers":                  stalledUntil(second(200)),
		"does not suggest Within if the user has already set a limit":         promised,
	} {
		require.NotContains(t, freshnessFailure(t, r).Symptom, "Within", name)
	}
}

func TestSymptomOfClientThatNeverConnected(t *testing.T) {
	r := stalledUntil(0)
	r.Views = nil
	v := freshnessFailure(t, r)
	require.Empty(t, v.Diagnosis)
	require.Contains(t, v.Symptom, "It has not connected to any member of alpha")

	r.Connections = []delivery.Connection{{Cluster: "alpha", Member: "m2", Closed: -1}}
	require.NotContains(t, freshnessFailure(t, r).Symptom, "not connected")
}
