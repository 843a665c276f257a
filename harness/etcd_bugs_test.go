package harness_test

import (
	"flag"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/api/v3/version"
	"go.uber.org/zap"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/process"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/internal/testutil/plainetcd"
)

var old = flag.Bool("old", false, "run the tests that need several old versions of etcd, as make test-old-etcd does")

// Each row reproduces a bug of etcd itself with a plain clientv3 client. The symptom must appear on a version with the bug, and must not
// appear on a version with the fix.
func TestEtcdBugsFixedBetweenVersions(t *testing.T) {
	if !*old {
		testutil.Unavailable(t, "this builds old versions of etcd: make test-old-etcd")
	}
	for _, bug := range []struct {
		issue       string
		on, fixedIn string                    // versions with and without the bug; empty if none is known
		symptom     func(*testCluster) string // describes the symptom, or returns "" if there is none
	}{
		{"15247", "3.5.12", olderVersion, revokedByTheOldLeader},
		{"17529", "3.5.12", olderVersion, lostBySlowWatches},
		{"18089", "3.5.12", olderVersion, lostByACompaction},
		{"19179", "3.5.17", olderVersion, lostByAnInterruptedCompaction},
		{"20221", olderVersion, version.Version, staleProgress},
		{"a-refused-write", olderVersion, "", refusedWriteApplied},
	} {
		for number, affected := range map[string]bool{bug.on: true, bug.fixedIn: false} {
			if number == "" {
				continue
			}
			t.Run(bug.issue+"/"+number, func(t *testing.T) {
				found := observe(t, process.New(t, number), func(l *testCluster) { l.note("%s", bug.symptom(l)) })
				t.Log(found)
				require.Equal(t, affected, found != "", found)
			})
		}
	}
}

// In etcd 3.7.4, a progress response makes one of etcd's watch metrics infinite. Every client that requests progress causes this.
func TestProgressMakesMetricInfinite(t *testing.T) {
	testutil.Nightly(t)
	const metric = "etcd_debugging_server_watch_send_loop_watch_stream_duration_per_event_seconds_sum"
	member := plainetcd.Start(t, plainetcd.Options{Binary: process.New(t, "3.7.4").Binary})[0]
	isInfinite := func() bool { return strings.Contains(scrape(t, member.Endpoint), metric+" +Inf\n") }
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{member.Endpoint}, Logger: zap.NewNop()})
	require.NoError(t, err)
	defer client.Close()

	watch := client.Watch(t.Context(), "/key")
	_, err = client.Put(t.Context(), "/key", "v")
	require.NoError(t, err)
	<-watch
	require.False(t, isInfinite())

	require.NoError(t, client.RequestProgress(t.Context()))
	testutil.Eventually(t, "the metric is infinite", isInfinite)
}

// scrape returns the metrics of the member at endpoint, in Prometheus' text format.
func scrape(t *testing.T, endpoint string) string {
	response, err := http.Get("http://" + endpoint + "/metrics")
	require.NoError(t, err)
	defer response.Body.Close()

	text, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return string(text)
}

// revokedByTheOldLeader renews a lease through the new leader while the old leader's disk hangs for longer than the lease's TTL. It returns
// a symptom if the lease is gone after the heal.
func revokedByTheOldLeader(l *testCluster) string {
	const ttl = 2
	old := l.leader()
	lease, err := l.client(old).Grant(l.ctx, ttl)
	require.NoError(l.t, err)
	disk := l.injectDecision(old, point.WALSave, point.Decision{Kind: point.Hang})
	l.putAsync(old)
	renewing := l.client(l.leader(old))
	for range 4 * ttl {
		_, err = renewing.KeepAliveOnce(l.ctx, lease.ID)
		require.NoError(l.t, err)
		l.sleep(time.Second / 2)
	}
	disk.Heal()
	l.leader()
	if _, err = renewing.KeepAliveOnce(l.ctx, lease.ID); err != nil {
		return "a lease that was renewed all along: " + err.Error()
	}
	return ""
}

// refusedWriteApplied sends a put to a leader whose disk hangs, gets a timeout, and puts a newer value through the new leader. It returns a
// symptom if the first put overwrites the newer value after the heal.
func refusedWriteApplied(l *testCluster) string {
	old := l.leader()
	disk := l.injectDecision(old, point.WALSave, point.Decision{Kind: point.Hang})
	l.putAsync(old)
	next := l.leader(old)
	l.sleep(2 * l.timing.Election)
	_, err := l.client(old).Put(l.ctx, "/key", "refused")
	require.ErrorIs(l.t, err, rpctypes.ErrTimeout)
	l.put(next, "/key", "newer")
	disk.Heal()
	l.sleep(2 * l.timing.Election)
	if value := l.read(next, "/key"); value != "newer" {
		return "the value is " + value
	}
	return ""
}

// lostBySlowWatches opens many watches on a slow connection, and compacts the events that they have not received yet. It returns a symptom
// if a watch skips events without getting an error.
func lostBySlowWatches(l *testCluster) string {
	const prefix, watches = "/slow/", 200
	m := l.leader()
	direct := l.direct(m)
	c := l.client(m)
	all := make([]clientv3.WatchChan, watches)
	for i := range all {
		all[i] = c.Watch(l.ctx, prefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
		require.Equal(l.t, "created", l.next(all[i], l.timing.Election))
	}
	held := l.injectDecision(m, point.ClientWrite, point.Decision{Kind: point.Hang})
	var first, last int64
	for i := range 300 {
		put, err := direct.Put(l.ctx, prefix, strings.Repeat("x", 10_000))
		require.NoError(l.t, err)
		if last = put.Header.Revision; i == 0 {
			first = last
		}
	}
	_, err := direct.Compact(l.ctx, last, clientv3.WithCompactPhysical())
	require.NoError(l.t, err)
	l.injectDecision(m, point.ClientWrite, point.Decision{Kind: point.Delay, Delay: l.timing.Heartbeat / 2})
	held.Heal()
	l.sleep(3 * time.Second) // the watches catch up, and the connection is too slow for all at once
	put, err := direct.Put(l.ctx, prefix, "last")
	require.NoError(l.t, err)
	l.board.Close()
	gaps := 0
	for _, w := range all {
		for next := first; next <= put.Header.Revision; next++ {
			r := <-w
			if r.Err() != nil {
				break
			}
			if r.Events[0].Kv.ModRevision != next {
				gaps++
				break
			}
			next += int64(len(r.Events)) - 1
		}
	}
	if gaps == 0 {
		return ""
	}
	return fmt.Sprintf("%d of %d watches miss events, and none was told", gaps, watches)
}

// lostByACompaction watches from a deletion's revision, after a compaction up to that revision.
func lostByACompaction(l *testCluster) string {
	m := l.leader()
	direct := l.direct(m)
	_, err := direct.Put(l.ctx, "/deleted", "v")
	require.NoError(l.t, err)
	gone, err := direct.Delete(l.ctx, "/deleted")
	require.NoError(l.t, err)
	_, err = direct.Compact(l.ctx, gone.Header.Revision, clientv3.WithCompactPhysical())
	require.NoError(l.t, err)
	return l.checkDeleteEvent(m, gone.Header.Revision)
}

// lostByAnInterruptedCompaction watches from a deletion's revision, on a member that was killed and restarted during a compaction up to
// that revision. It returns a symptom if the delete event is missing.
func lostByAnInterruptedCompaction(l *testCluster) string {
	m := l.leader()
	direct := l.direct(m)
	_, err := direct.Put(l.ctx, "/deleted", "v")
	require.NoError(l.t, err)
	// Write enough revisions that a compaction takes most of a second.
	for i := range 600 {
		var puts []clientv3.Op
		for j := range 100 {
			puts = append(puts, clientv3.OpPut(fmt.Sprintf("/kept/%d", i%300*100+j), "v"))
		}
		_, err := direct.Txn(l.ctx).Then(puts...).Commit()
		require.NoError(l.t, err)
	}
	gone, err := direct.Delete(l.ctx, "/deleted")
	require.NoError(l.t, err)
	_, err = direct.Compact(l.ctx, gone.Header.Revision)
	require.NoError(l.t, err)
	l.sleep(150 * time.Millisecond)
	killed := l.others(m)[0]
	require.NoError(l.t, l.members.Kill(l.ctx, killed))
	require.NoError(l.t, l.members.Restart(l.ctx, killed))
	l.sleep(2 * time.Second) // lets the restarted member resume the compaction
	return l.checkDeleteEvent(killed, gone.Header.Revision)
}

// checkDeleteEvent watches the key /deleted from the revision of its deletion. It returns a symptom if the delete event does not arrive,
// and otherwise "".
func (tc *testCluster) checkDeleteEvent(m string, revision int64) string {
	w := tc.client(m).Watch(tc.ctx, "/deleted", clientv3.WithRev(revision))
	if given := tc.next(w, 2*tc.timing.Election); given != "1 event" {
		return "the watch from a deletion on gives " + given
	}
	return ""
}

// staleProgress opens a watch on a lagging member, from a revision that the member does not have yet, and requests progress. It returns a
// symptom if the member responds, because the response would carry a revision from before the watch's start.
func staleProgress(l *testCluster) string {
	leader := l.leader()
	lagging := l.others(leader)[0]
	c := l.client(lagging)
	_, err := c.Get(l.ctx, "/key", clientv3.WithSerializable()) // connects the client before the member is isolated
	require.NoError(l.t, err)
	l.isolate(lagging)
	put, err := l.direct(leader).Put(l.ctx, "/key", "v")
	require.NoError(l.t, err)
	w := c.Watch(l.ctx, "/key", clientv3.WithRev(put.Header.Revision+1), clientv3.WithCreatedNotify())
	require.Equal(l.t, "created", l.next(w, l.timing.Election))
	require.NoError(l.t, c.RequestProgress(l.ctx))
	select {
	case r := <-w:
		return fmt.Sprintf("a watch from revision %d on has reached revision %d, it says", put.Header.Revision+1, r.Header.Revision)
	case <-time.After(2 * l.timing.Election):
		return ""
	}
}
