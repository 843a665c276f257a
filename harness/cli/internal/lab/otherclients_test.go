package lab_test

import (
	"context"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/lab"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// startWithOtherClient starts a lab session and waits for its manager to join. It returns the session and a separate etcd client, which
// stands for a user's own tool, such as etcdctl.
func startWithOtherClient(t *testing.T) (*testSession, *clientv3.Client) {
	t.Helper()
	testutil.SkipIfShort(t)
	t.Parallel()
	joined := make(chan struct{})
	session := startSession(t, lab.Options{Clusters: alpha(1), Candidate: counters.Watching(), Joined: func() { close(joined) }})
	select {
	case <-joined:
	case <-session.ended:
		r := session.out.Result
		require.NotNil(t, r.Stalled, "the session ended before the manager joined: %s", r)
		require.Empty(t, os.Getenv("CI"), "no skip in CI: %s", r)
		t.Skipf("the machine stalled during the start: %s", r)
	}

	client, err := clientv3.New(clientv3.Config{Endpoints: session.ready.Endpoints[0].URLs, Logger: zap.NewNop()})
	require.NoError(t, err)
	t.Cleanup(func() { client.Close() })
	return session, client
}

func TestAnotherClientsWatchIsNoLeak(t *testing.T) {
	session, client := startWithOtherClient(t)
	<-client.Watch(t.Context(), "/demo", clientv3.WithCreatedNotify())

	r := session.finish().Result
	require.Empty(t, r.Record.Left)
	require.NotEmpty(t, r.Record.Watches, "those of the manager still count")
}

func TestAnotherClientsWriteIsNoFailure(t *testing.T) {
	session, client := startWithOtherClient(t)
	watched := clientv3.OpPut(counters.Workload().Prefixes[0]+"mine", "1")
	_, err := client.Txn(t.Context()).Then(clientv3.OpPut("/demo", "1"), watched).Commit()
	require.NoError(t, err)

	r := session.finish().Result
	require.Equal(t, record.NotJudged, r.Outcome, r)
	if r.Stalled == nil {
		require.Contains(t, r.Cause, "another client has changed ")
	}
}

// Another client puts and deletes a key under the workload's prefix, so the session cannot be judged. The workload never writes that key,
// so the lab can notice the change only by seeing the other client's request.
func TestWorkloadChangeBesideRemoteViewIsNotJudged(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	out := repeat(t, func(t testing.TB, start startFunc) {
		r, client := startWithRemoteView(t, start, new(atomic.Bool))
		_, err := client.Put(t.Context(), counters.Prefix+"mine", "1")
		require.NoError(t, err)
		_, err = client.Delete(t.Context(), counters.Prefix+"mine")
		require.NoError(t, err)
		r.finish()
	})
	require.Equal(t, record.NotJudged, out.Result.Outcome, out.Result)
	require.Contains(t, out.Result.Cause, "another client has changed ")
}

func TestWorkloadChangeDoesNotHideEarlierFailure(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	out := repeat(t, func(t testing.TB, start startFunc) {
		var fails atomic.Bool
		r, client := startWithRemoteView(t, start, &fails)
		fails.Store(true)
		r.await("the view is stale", time.Minute, isStale)
		fails.Store(false)
		_, err := client.Delete(t.Context(), counters.Prefix+"one")
		require.NoError(t, err)
		r.finish()
	})
	require.Equal(t, record.NotJudged, out.Result.Outcome, out.Result)
	require.Regexp(t, "another client has changed .* it failed .*freshness", out.Result.Cause)
}

// startWithRemoteView starts a lab session whose manager serves its view over HTTP, and waits for that manager to join. It returns the
// session and a separate etcd client, which stands for a user's own tool.
func startWithRemoteView(t testing.TB, start startFunc, fails *atomic.Bool) (*testSession, *clientv3.Client) {
	manager, err := harness.Mirror{Follow: counters.Watch}.New(harness.Setup{})
	require.NoError(t, err)
	t.Cleanup(func() { manager.Close() })
	r := start(lab.Options{Clusters: alpha(1), Timing: compressedTiming(), View: serveView(t, manager, fails)})
	endpoints := r.ready.Endpoints[0].URLs
	require.NoError(t, manager.Apply(t.Context(), []harness.Target{{Cluster: "alpha", Endpoints: endpoints}}))
	r.await("the manager", time.Minute, func(s lab.State) bool { return s.Joined != nil })

	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, Logger: zap.NewNop()})
	require.NoError(t, err)
	t.Cleanup(func() { client.Close() })
	return r, client
}

func TestManagerThatBuildsItsOwnClientIsRecognized(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	c := counters.Watching()
	c.New = harness.Mirror{FollowTarget: func(ctx context.Context, target harness.Target, publish func(harness.View)) error {
		client, err := clientv3.New(clientv3.Config{Endpoints: target.Endpoints, Logger: zap.NewNop()})
		if err != nil {
			return err
		}
		defer client.Close()
		return counters.Watch(ctx, client, publish)
	}}.New

	joined := make(chan struct{})
	session := startSession(t, lab.Options{Clusters: alpha(1), Candidate: c, Joined: func() { close(joined) }})
	select {
	case <-joined:
	case <-session.ended:
	}
	r := session.finish().Result
	require.True(t, len(r.Record.Watches) > 0 || r.Stalled != nil, r)
}
