package failover_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager/failover"
)

const (
	quietWatches = 3000
	// writeHistory commits historyRevisions transactions of writesPerRevision puts each, which makes 200,000 writes.
	historyRevisions  = 2000
	writesPerRevision = 100
	// shortPause is how long a member is frozen. It is just long enough for a client with failover.Protect to move to another member.
	shortPause = 5 * time.Second
)

// A watch without recent events must resume at a recent revision when it moves to another member. If the watch resumed at its last event,
// the new member would read all later history, and meanwhile hold the lock that writes need.
func TestMoveSparesHealthyMembers(t *testing.T) {
	testutil.Nightly(t)
	o := startWithoutLogins(t)
	leader := o.leader()
	follower := o.other(leader)
	config := plainConfig(follower)
	plain := startQuietWatches(t, config)
	protected := startQuietWatches(t, failover.Protect(config))
	early := writeHistory(t, leader)

	// Measure a freeze without a move first. The protected client still has only the follower's endpoint, so its watches cannot move.
	plain.client.SetEndpoints(o.endpoints()...)
	stayed := writesDuringPause(t, o, follower, func() {})
	protected.client.SetEndpoints(o.endpoints()...)
	moved := writesDuringPause(t, o, follower, func() {
		// The compaction cancels each watch that is still waiting to replay old history, so the test would count that watch as lost.
		_, err := leader.root.Compact(bounded(t), early)
		assert.NoError(t, err)
	})

	t.Logf("the slowest write of another client: %v without a move, and %v with one", slices.Max(stayed), slices.Max(moved))
	assert.Less(t, total(moved), 10*total(stayed), "the time that the writes took")

	o.put(leader, key, lastValue)
	for name, w := range map[string]*watchGroup{"plain": plain, "protected": protected} {
		testutil.Eventually(t, "each watch has its event or has ended", func() bool { return w.finished.Load() == quietWatches })
		assert.Zero(t, w.lost.Load(), "%s watches that have ended", name)
	}
	assert.EqualValues(t, quietWatches, plain.on(follower), "plain watches that have stayed")
	assert.Zero(t, protected.on(follower), "protected watches that have stayed")
}

// watchGroup is a client with many watches of the same key. Each watch finishes at its first event or error.
type watchGroup struct {
	client         *clientv3.Client
	finished, lost atomic.Int64
	// memberIDs holds, for each watch, the id of the member that sent the watch its event.
	memberIDs [quietWatches]atomic.Uint64
}

func startQuietWatches(t *testing.T, config clientv3.Config) *watchGroup {
	g := &watchGroup{client: connect(t, config)}
	var receivers sync.WaitGroup
	t.Cleanup(receivers.Wait)

	for i := range quietWatches {
		responses := g.client.Watch(t.Context(), key)
		receivers.Go(func() {
			defer g.finished.Add(1)
			for response := range responses {
				if len(response.Events) > 0 {
					g.memberIDs[i].Store(response.Header.MemberId)
					return
				}
			}
			g.lost.Add(1)
		})
	}
	return g
}

// on returns how many watches got their event from m.
func (g *watchGroup) on(m *member) (count int) {
	for i := range g.memberIDs {
		if g.memberIDs[i].Load() == m.id {
			count++
		}
	}
	return count
}

// writeHistory commits historyRevisions transactions on keys that nobody watches. It returns the revision of the eleventh transaction.
func writeHistory(t *testing.T, via *member) (early int64) {
	var puts []clientv3.Op
	for i := range writesPerRevision {
		puts = append(puts, clientv3.OpPut(fmt.Sprint("/data/", i), strings.Repeat("x", 500)))
	}

	for i := range historyRevisions {
		response, err := via.root.Txn(bounded(t)).Then(puts...).Commit()
		require.NoError(t, err)
		if i == 10 {
			early = response.Header.Revision
		}
	}
	return early
}

// writesDuringPause freezes the member paused for shortPause, resumes the member, and calls next. It returns the latencies of writes
// through the other members, measured from the start of the freeze for twice shortPause.
func writesDuringPause(t *testing.T, o *operator, paused *member, next func()) (times []time.Duration) {
	// Wait several probe intervals, so that each watch stream gets a recent progress response.
	time.Sleep(3 * time.Second)
	ctx, cancel := context.WithTimeout(t.Context(), 2*shortPause)
	defer cancel()

	var mu sync.Mutex
	var writers sync.WaitGroup
	for _, m := range o.members {
		if m == paused {
			continue
		}
		writers.Go(func() {
			atRate(ctx, 20, func() {
				began := time.Now()
				_, err := m.root.Put(bounded(t), busyKey, "")
				assert.NoError(t, err)

				mu.Lock()
				defer mu.Unlock()
				times = append(times, time.Since(began).Round(time.Microsecond))
			})
		})
	}

	paused.Freeze()
	time.Sleep(shortPause)
	paused.Resume()
	next()
	writers.Wait()
	return times
}

// atRate runs call in a new goroutine rate times a second until ctx ends. It then waits for all the calls to return.
func atRate(ctx context.Context, rate int, call func()) {
	var calls sync.WaitGroup
	defer calls.Wait()
	ticker := time.NewTicker(time.Second / time.Duration(rate))
	defer ticker.Stop()

	for {
		select {
		case <-ticker.C:
			calls.Go(call)
		case <-ctx.Done():
			return
		}
	}
}

func total(times []time.Duration) (sum time.Duration) {
	for _, d := range times {
		sum += d
	}
	return sum
}
