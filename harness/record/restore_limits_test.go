package record

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// restoredAt adds a restore of cluster alpha from a backup.
func restoredAt(at time.Duration) func(*Record) {
	return func(r *Record) { r.Restores = append(r.Restores, Restore{"alpha", at, 1}) }
}

// configuredReads adds reads of the control client that the given members answer at once. endpoints is the total number of endpoints in the
// manager's configuration, which decides whether the given members are a majority.
func configuredReads(from, to time.Duration, endpoints int, members ...string) func(*Record) {
	return func(r *Record) {
		first := len(r.ControlReads)
		controlReads(from, to, 0, members...)(r)
		for i := range r.ControlReads[first:] {
			r.ControlReads[first+i].Endpoints = endpoints
		}
	}
}

// After a restore there is no staleness limit for 6.7 s, which is the failover bound plus one attempt to reach a member. While only a
// minority of the manager's configured endpoints answers, that period starts up to 30 s later.
func TestMinorityExcusesRestoreForLimitedTime(t *testing.T) {
	reloadedAt := func(at time.Duration) func(*Record) {
		return func(r *Record) { r.TargetChanges = append(r.TargetChanges, TargetChange{"alpha", at}) }
	}
	for name, test := range map[string]struct {
		what []func(*Record)
		want string
	}{
		"the limit returns after 6.7 s if two of three endpoints answer": {
			[]func(*Record){restoredAt(20 * s), configuredReads(20*s, 100*s, 3, "m1", "m2")},
			"20s any, 26.7s 2s",
		},
		"the limit returns 30 s later if only one of three endpoints ever answers": {
			[]func(*Record){restoredAt(20 * s), configuredReads(20*s, 100*s, 3, "m1")},
			"20s any, 56.7s 2s",
		},
		"the limit returns 30 s later if only two of four endpoints answer": {
			[]func(*Record){restoredAt(20 * s), configuredReads(20*s, 100*s, 4, "m1", "m2")},
			"20s any, 56.7s 2s",
		},
		"a member that is not a configured endpoint does not count towards the majority": {
			[]func(*Record){restoredAt(20 * s), configuredReads(20*s, 100*s, 3, "m1"), controlReads(20*s, 100*s, 0, "m4")},
			"20s any, 56.7s 2s",
		},
		"the extra time ends as soon as a majority of endpoints answers": {
			[]func(*Record){restoredAt(20 * s), configuredReads(20*s, 30*s, 3, "m1"), configuredReads(30*s, 100*s, 3, "m1", "m2")},
			"20s any, 36.7s 2s",
		},
		"the extra 30 s count from the first answer after the restore": {
			[]func(*Record){restoredAt(20 * s), controlReads(20*s, 50*s, -1, "m1"), configuredReads(50*s, 100*s, 3, "m1")},
			"20s any, 86.7s 2s",
		},
		"the extra time ends when a reload leaves only the endpoint that answers": {
			[]func(*Record){
				restoredAt(20 * s), configuredReads(20*s, 30*s, 3, "m1"), reloadedAt(30 * s), configuredReads(30*s, 100*s, 1, "m1"),
			},
			"20s any, 36.7s 2s",
		},
		"the extra time starts again when a reload names endpoints that are mostly down": {
			[]func(*Record){
				restoredAt(20 * s), configuredReads(20*s, 60*s, 1, "m1"), reloadedAt(60 * s), configuredReads(60*s, 100*s, 3, "m4"),
			},
			"20s any, 26.7s 2s, 60s any, 96.7s 2s",
		},
		"there is no extra time if the majority is lost long after the restore": {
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
		restore.Bound = FailoverBound{Name: UserLimit, Recovery: 5 * s}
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

// After a restore, the manager gets extra time while only a minority of its endpoints answers. That time must not count as an outage,
// because the harness would then stop waiting for the view to recover.
func TestRunWaitsOutAMinorityAfterRestore(t *testing.T) {
	r := newRecord()
	restoredAt(90 * s)(r)
	configuredReads(90*s, 100*s, 3, "m1")(r)

	require.False(t, r.Lost("alpha", Outage))
	require.Equal(t, 126700*ms, r.Deadline("alpha", r.End))
}
