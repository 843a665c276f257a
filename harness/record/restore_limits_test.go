package record

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// restoredAt adds a restore of alpha.
func restoredAt(at time.Duration) func(*Record) {
	return func(r *Record) { r.Restores = append(r.Restores, Restore{"alpha", at, 1}) }
}

// configuredReads is controlReads for members that are among this many configured endpoints. They answer at once, and the others never.
func configuredReads(from, to time.Duration, endpoints int, members ...string) func(*Record) {
	return func(r *Record) {
		first := len(r.Sights)
		controlReads(from, to, 0, members...)(r)
		for i := range r.Sights[first:] {
			r.Sights[first+i].Endpoints = endpoints
		}
	}
}

// T and one attempt to attach take 6.7 s.
func TestMinorityExcusesRestoreForLimitedTime(t *testing.T) {
	reloadedAt := func(at time.Duration) func(*Record) {
		return func(r *Record) { r.TargetChanges = append(r.TargetChanges, TargetChange{"alpha", at}) }
	}
	for name, test := range map[string]struct {
		what []func(*Record)
		want string
	}{
		"a majority": {
			[]func(*Record){restoredAt(20 * s), configuredReads(20*s, 100*s, 3, "m1", "m2")},
			"20s any, 26.7s 2s",
		},
		"a minority for good": {
			[]func(*Record){restoredAt(20 * s), configuredReads(20*s, 100*s, 3, "m1")},
			"20s any, 56.7s 2s",
		},
		"half is no majority": {
			[]func(*Record){restoredAt(20 * s), configuredReads(20*s, 100*s, 4, "m1", "m2")},
			"20s any, 56.7s 2s",
		},
		"a discovered member has no vote": {
			[]func(*Record){restoredAt(20 * s), configuredReads(20*s, 100*s, 3, "m1"), controlReads(20*s, 100*s, 0, "m4")},
			"20s any, 56.7s 2s",
		},
		"a majority ends the wait": {
			[]func(*Record){restoredAt(20 * s), configuredReads(20*s, 30*s, 3, "m1"), configuredReads(30*s, 100*s, 3, "m1", "m2")},
			"20s any, 36.7s 2s",
		},
		"the wait counts from the first answer": {
			[]func(*Record){restoredAt(20 * s), controlReads(20*s, 50*s, -1, "m1"), configuredReads(50*s, 100*s, 3, "m1")},
			"20s any, 86.7s 2s",
		},
		"a reload leaves only the one that answers": {
			[]func(*Record){
				restoredAt(20 * s), configuredReads(20*s, 30*s, 3, "m1"), reloadedAt(30 * s), configuredReads(30*s, 100*s, 1, "m1"),
			},
			"20s any, 36.7s 2s",
		},
		"a reload names endpoints that are mostly down": {
			[]func(*Record){
				restoredAt(20 * s), configuredReads(20*s, 60*s, 1, "m1"), reloadedAt(60 * s), configuredReads(60*s, 100*s, 3, "m4"),
			},
			"20s any, 26.7s 2s, 60s any, 96.7s 2s",
		},
		"a minority long after the restore": {
			[]func(*Record){restoredAt(20 * s), configuredReads(20*s, 60*s, 3, "m1", "m2"), configuredReads(60*s, 100*s, 3, "m1")},
			"20s any, 26.7s 2s",
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRecord()
			for _, f := range test.what {
				f(r)
			}
			require.Equal(t, "0s any, 1s 2s, "+test.want, formatLimits(r, r.Tenures[0]))
		})
	}
}

func TestOwnLimitStartsAfterMinorityWait(t *testing.T) {
	late := func(shown time.Duration) bool {
		restore := newFault(20*s, 21*s)
		restore.Allowance = Allowance{Name: Promised, Recovery: 5 * s}
		r := newRecord(restore)
		restoredAt(20 * s)(r)
		configuredReads(20*s, 100*s, 3, "m1")(r)
		r.Commits = append(r.Commits, commitAt(22*s, first, "2"))
		r.Views = append(r.Views, viewAt(shown, first, "2"))

		all := r.AllRecoveries("alpha")
		require.True(t, all[len(all)-1].IsFeasible(), "etcd is not to blame for the wait")
		return all[len(all)-1].Late
	}

	require.False(t, late(54*s))
	require.True(t, late(56*s))
}

// A run that took the wait for an outage would stop looking at the view.
func TestRunWaitsOutAMinorityAfterRestore(t *testing.T) {
	r := newRecord()
	restoredAt(90 * s)(r)
	configuredReads(90*s, 100*s, 3, "m1")(r)

	require.False(t, r.Lost("alpha", LostReach))
	require.Equal(t, 126700*ms, r.Deadline("alpha", r.End))
}
