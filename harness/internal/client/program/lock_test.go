package program

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/record"
)

func TestChooseLockPicksContendedKey(t *testing.T) {
	keys := func(names ...string) (all []delivery.Range) {
		for _, name := range names {
			all = append(all, delivery.Range{Key: name})
		}
		return all
	}
	queue := []delivery.Range{{Key: "/job/", End: "/job0"}, {Key: "/job2/", End: "/job20"}}
	for name, test := range map[string]struct {
		owns         string
		first, rival []delivery.Range
		want, err    string
	}{
		"picks the key that both instances want and not their registrations": {
			first: keys("/up/1", "/job"), rival: keys("/up/2", "/job"), want: "/job",
		},
		"picks the only key of the first instance when the standby tries to take none": {
			first: keys("/job"), want: "/job",
		},
		"fails when the two instances want no key in common": {
			first: keys("/up/1"), rival: keys("/up/2"), err: "any of /up/1, /up/2 could be the lock",
		},
		"fails and suggests --owns when both instances want two locks": {
			first: queue, rival: queue, err: "several keys, /job/*, /job2/*: name the lock with --owns",
		},
		"fails when no instance has tried to take a lock": {
			err: "has taken no lock",
		},
		"picks the key that --owns names and not a longer one with that prefix": {
			owns: "/job", first: keys("/job2", "/job"), want: "/job",
		},
		"picks the queue of waiters that --owns names when there are two": {
			owns: "/job", first: queue, rival: queue, want: "/job/*",
		},
		"uses the prefix from --owns when the traffic shows no lock": {
			owns: "/election/", want: "/election/*",
		},
	} {
		t.Run(name, func(t *testing.T) {
			lock, err := chooseLock(test.owns, test.first, test.rival)
			if test.err != "" {
				require.ErrorContains(t, err, test.err)
				return
			}
			require.NoError(t, err)
			require.Equal(t, test.want, lock.String())
		})
	}
}

func TestWorkPauseRequiresSteadyWork(t *testing.T) {
	for name, test := range map[string]struct {
		lines []time.Duration
		want  time.Duration
	}{
		"returns the longest pause when work is regular until the fault":     {[]time.Duration{1, 2, 4, 5, 6, 7, 8, 9, 30}, 2},
		"returns zero for a single line of work":                             {[]time.Duration{1}, 0},
		"returns zero when the pause is too long to repeat before the fault": {[]time.Duration{1, 7}, 0},
		"returns zero when the work stops long before the fault":             {[]time.Duration{1, 2, 3, 4, 5}, 0},
	} {
		r := &record.Record{Run: &record.Run{End: 40, Faults: []record.Fault{{From: 10, To: -1}}}}
		for _, at := range test.lines {
			r.Work = append(r.Work, record.Work{From: at, To: at})
		}
		require.Equal(t, test.want, workPause(r), name)
	}
}
