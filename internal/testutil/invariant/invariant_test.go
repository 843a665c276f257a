package invariant

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/selfcheck"
)

const s = time.Second

var entry, lock = record.Subject{Name: "entry"}, record.Subject{Name: "lock"}

// recovered returns a run of 60 s that ends well. A fault lasts from 10 s to 20 s, and the scenario has measured a recovery at 20 s.
func recovered() *record.Record {
	r := record.Empty()
	r.Timing, r.End, r.Kinds = bound.Production(), 60*s, []record.Kind{{}}
	r.Tenures = []record.Tenure{{Cluster: "alpha", To: -1}}
	r.Faults = []record.Fault{{Scope: record.ScopeOf("alpha", 0, "m1"), From: 10 * s, To: 20 * s}}
	r.Requirements = []record.RequirementResult{{Cluster: "alpha", At: 20 * s, Took: s, Bound: 12 * s}}
	r.Commits = []record.Commit{{Cluster: "alpha", Subject: entry, Value: "1", Begun: 30 * s, At: 30 * s}}
	r.Views = []record.View{{Cluster: "alpha", At: 30 * s, Changes: []record.Change{{Subject: entry, Value: "1"}}}}
	r.Owned = []record.Ownership{{Cluster: "alpha", Lock: lock, From: s, To: -1, Until: -1}}
	return r
}

func TestBadEndContradictsARecoveryTime(t *testing.T) {
	require.NoError(t, Check(recovered(), true))

	for want, spoil := range map[string]func(*record.Record){
		"stale entry":    func(r *record.Record) { r.Views = nil },
		"lock is vacant": func(r *record.Record) { r.Owned[0].To = 15 * s },
	} {
		r := recovered()
		spoil(r)
		require.ErrorContains(t, Check(r, true), want)
		require.Panics(t, func() { selfcheck.Hook(r, true) })
		require.NoError(t, Check(r, false))

		r.Faults = append(r.Faults, record.Fault{Scope: r.Faults[0].Scope, From: 20 * s, To: 25 * s})
		require.NoError(t, Check(r, true), "an earlier fault keeps its time")
	}
}
