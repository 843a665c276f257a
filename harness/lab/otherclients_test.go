package lab_test

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/lab"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// startWithOtherClient returns a session whose manager has joined, and a user's own client.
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
