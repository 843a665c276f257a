package chaos

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// inRun calls a test in virtual time, with a run that has no cluster.
func inRun(t *testing.T, test func(*testing.T, *Run)) {
	synctest.Test(t, func(t *testing.T) {
		r := NewRun(nil, new(Shared))
		r.Begin(Env{})
		defer r.cancel()
		test(t, r)
	})
}

func TestSettleWaitsLongerAfterAFault(t *testing.T) {
	for name, c := range map[string]struct {
		hits               int
		trouble, ttl, want time.Duration
	}{
		"no fault":        {ttl: 2 * time.Minute, want: 90 * time.Second},
		"short trouble":   {hits: 1, trouble: time.Minute, ttl: 10 * time.Second, want: 90 * time.Second},
		"long trouble":    {hits: 2, trouble: 150 * time.Second, want: 150 * time.Second},
		"endless trouble": {hits: 1, trouble: time.Hour, want: 190 * time.Second},
		"long lease":      {hits: 1, ttl: 2 * time.Minute, want: 3 * time.Minute},
		"endless lease":   {hits: 1, ttl: time.Hour, want: 450 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inRun(t, func(t *testing.T, r *Run) {
				r.hits = c.hits
				r.leases.longestTTL = c.ttl
				r.clock.restart(client{})
				time.Sleep(c.trouble)
				r.clock.restart(client{})

				calm := time.Now()
				for !r.trySettle(calm) {
					time.Sleep(time.Second)
				}
				require.Equal(t, c.want, time.Since(calm))
			})
		})
	}
}

func TestFaultOutlastsEventually(t *testing.T) {
	const limit = 5 * time.Minute
	for name, c := range map[string]struct{ holdsAfter, want time.Duration }{
		"it holds":       {holdsAfter: 2 * time.Minute, want: 2 * time.Minute},
		"it never holds": {holdsAfter: time.Hour, want: limit},
	} {
		t.Run(name, func(t *testing.T) {
			inRun(t, func(t *testing.T, r *Run) {
				began := time.Now()
				lasted := make(chan time.Duration, 1)
				go func() {
					time.Sleep(OutageTime)
					r.outlastEventually()
					lasted <- time.Since(began)
				}()

				r.Await(limit, EveryFault, func() bool { return time.Since(began) >= c.holdsAfter })
				require.InDelta(t, c.want.Seconds()+2, (<-lasted).Seconds(), 1, "it ends a second or two after the wait")
			})
		})
	}
}
