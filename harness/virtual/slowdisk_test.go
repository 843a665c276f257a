package virtual_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// eventLatency is the longest time that a watch event took to arrive in a cluster with slow disks.
type eventLatency struct {
	sinceStart    time.Duration // counted from the start of the write
	sinceResponse time.Duration // counted from the response to the writer
}

// measureLatency measures the event latency of a watch on a follower. follower and leader say whose disks are slow. Two writers write
// through the leader, at random instants. If reads is set, a third client reads through the follower every few seconds.
func measureLatency(t *testing.T, members int, delay, length time.Duration, leader, follower, reads bool) (worst eventLatency) {
	t.Helper()
	inLab(t, func(l *lab) {
		c := l.cluster("alpha", members)
		leading, following := c.leader(), c.follower()
		for m, is := range map[string]bool{leading: leader, following: follower} {
			if is {
				_, err := l.env.Board.Throw(l.env.Board.Path("alpha", m, point.WALSave),
					point.Decision{Kind: point.Delay, Delay: delay}.Terms())
				require.NoError(t, err)
			}
		}
		var clients sync.WaitGroup
		ctx, cancel := context.WithTimeout(l.ctx, length)
		defer cancel()
		repeat := func(seed uint64, least, most time.Duration, f func(n int)) {
			random := rand.New(rand.NewPCG(seed, uint64(delay)))
			for n := 0; ctx.Err() == nil; n++ {
				f(n)
				select {
				case <-time.After(least + time.Duration(random.Int64N(int64(most-least)))):
				case <-ctx.Done():
				}
			}
		}
		seen := map[string]time.Duration{}
		events := c.client(following).Watch(ctx, "/", clientv3.WithPrefix())
		clients.Go(func() {
			for r := range events {
				for _, e := range r.Events {
					seen[string(e.Kv.Key)] = l.elapsed()
				}
			}
		})
		type write struct{ begun, response time.Duration }
		var written [2]map[string]write
		for i := range written {
			written[i] = map[string]write{}
			writer := c.client(leading)
			clients.Go(func() {
				repeat(uint64(i), 0, time.Second, func(n int) {
					key, begun := fmt.Sprintf("/%d/%d", i, n), l.elapsed()
					if _, err := writer.Put(ctx, key, ""); err == nil {
						written[i][key] = write{begun, l.elapsed()}
					}
				})
			})
		}
		if reads {
			reader := c.client(following)
			clients.Go(func() {
				repeat(2, 4*time.Second, 6*time.Second, func(int) { _, _ = reader.Get(ctx, "/") })
			})
		}
		clients.Wait()
		delivered := 0
		for _, of := range written {
			for key, w := range of {
				// The last writes have no event, because the watch ended before their events arrived.
				if at, ok := seen[key]; ok {
					delivered++
					worst.sinceStart = max(worst.sinceStart, at-w.begun)
					worst.sinceResponse = max(worst.sinceResponse, at-w.response)
				}
			}
		}
		require.Greater(t, delivered, 200)
	})
	return worst
}

// With a slow disk, no watch event may arrive later than ten times the disk's delay after its write was acknowledged. That limit must also
// be tight: the slowest event must take more than 40% of it.
func TestSlowDiskLatencyMatchesBound(t *testing.T) {
	testutil.Nightly(t)

	const ms = time.Millisecond
	b, closest := bound.Bounds{Timing: bound.Production()}, 0.0
	for _, test := range []struct {
		name             string
		members          int
		delay            time.Duration
		leader, follower bool
		reads            bool
	}{
		{"events are on time when the quorum needs the slow follower", 2, 300 * ms, false, true, false},
		{"events are on time with reads through a follower whose saves take 150 ms", 2, 150 * ms, false, true, true},
		{"events are on time with reads through a follower whose saves take 250 ms", 2, 250 * ms, false, true, true},
		{"events are on time when the quorum does not need the slow follower", 3, 150 * ms, false, true, true},
		{"events are on time when the disk of the leader is slow", 3, 150 * ms, true, false, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			limit := 10 * test.delay
			worst := measureLatency(t, test.members, test.delay, 5*time.Minute, test.leader, test.follower, test.reads)
			require.LessOrEqual(t, worst.sinceResponse, limit)
			require.LessOrEqual(t, worst.sinceStart, limit+b.FaultEstimate())
			closest = max(closest, float64(worst.sinceResponse)/float64(limit))
		})
	}
	require.Greater(t, closest, 0.4)
}
