package chaos

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// inRun calls test in virtual time, with a Run that has begun but has no etcd cluster.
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
		hits                  int
		disruption, ttl, want time.Duration
	}{
		"waits 90 s without a fault even if a lease is long": {ttl: 2 * time.Minute, want: 90 * time.Second},
		"waits 90 s after a disruption of a minute": {
			hits: 1, disruption: time.Minute, ttl: 10 * time.Second, want: 90 * time.Second,
		},
		"waits 150 s after a disruption of 150 s": {
			hits: 2, disruption: 150 * time.Second, want: 150 * time.Second,
		},
		"waits only 190 s after a disruption of an hour":                  {hits: 1, disruption: time.Hour, want: 190 * time.Second},
		"waits 3 minutes after a fault if a lease has a TTL of 2 minutes": {hits: 1, ttl: 2 * time.Minute, want: 3 * time.Minute},
		"waits only 450 s after a fault if a lease has a TTL of an hour":  {hits: 1, ttl: time.Hour, want: 450 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inRun(t, func(t *testing.T, r *Run) {
				r.hits = c.hits
				r.leases.longestTTL = c.ttl
				r.clock.restart(client{})
				time.Sleep(c.disruption)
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
		"the fault lasts until the condition holds after 2 minutes":    {holdsAfter: 2 * time.Minute, want: 2 * time.Minute},
		"the fault lasts until the limit if the condition never holds": {holdsAfter: time.Hour, want: limit},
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
