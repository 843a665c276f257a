package programs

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
		"next to a registration": {first: keys("/up/1", "/job"), rival: keys("/up/2", "/job"), want: "/job"},
		"the standby only reads": {first: keys("/job"), want: "/job"},
		"only registrations":     {first: keys("/up/1"), rival: keys("/up/2"), err: "any of /up/1, /up/2 could be the lock"},
		"two locks":              {first: queue, rival: queue, err: "several keys, /job/*, /job2/*: name the lock with --owns"},
		"no lock":                {err: "has taken no lock"},
		"one of two keys":        {owns: "/job", first: keys("/job2", "/job"), want: "/job"},
		"one of two queues":      {owns: "/job", first: queue, rival: queue, want: "/job/*"},
		"an unrecognised lock":   {owns: "/election/", want: "/election/*"},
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
		"steady":            {[]time.Duration{1, 2, 4, 5, 6, 7, 8, 9, 30}, 2},
		"once":              {[]time.Duration{1}, 0},
		"rare":              {[]time.Duration{1, 7}, 0},
		"a burst, and calm": {[]time.Duration{1, 2, 3, 4, 5}, 0},
	} {
		r := &record.Record{Run: &record.Run{End: 40, Faults: []record.Fault{{From: 10, To: -1}}}}
		for _, at := range test.lines {
			r.Work = append(r.Work, record.Work{From: at, To: at})
		}
		require.Equal(t, test.want, workPause(r), name)
	}
}
