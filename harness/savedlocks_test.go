package harness_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/internal/testutil/realtime"
)

const savedLock = "/job/17"

type lockAttempt = func(context.Context, *concurrency.Session) error

func TestSavedKeyNeverBlocksLock(t *testing.T) {
	testutil.SkipIfShort(t)
	txn := func(condition clientv3.Cmp, want bool) lockAttempt {
		return func(ctx context.Context, s *concurrency.Session) error {
			put := clientv3.OpPut(savedLock, "mine", clientv3.WithLease(s.Lease()))
			resp, err := s.Client().Txn(ctx).If(condition).Then(put).Else(put).Commit()
			if err == nil && resp.Succeeded != want {
				err = errors.New("the transaction took the wrong branch")
			}
			return err
		}
	}
	for name, try := range map[string]lockAttempt{
		"a put if the key is absent finds no saved key":  txn(clientv3.Compare(clientv3.CreateRevision(savedLock), "=", 0), true),
		"a put unless the key exists finds no saved key": txn(clientv3.Compare(clientv3.Version(savedLock), ">", 0), false),
		"Mutex.TryLock succeeds despite a saved key":     tryMutex,
		"Election.Campaign wins despite a saved key": func(ctx context.Context, s *concurrency.Session) error {
			return concurrency.NewElection(s, "/job").Campaign(ctx, "me")
		},
		"the Lock service grants the lock despite the saved key of an old owner": func(ctx context.Context, s *concurrency.Session) error {
			request := &v3lockpb.LockRequest{Name: []byte("/job"), Lease: int64(s.Lease())}
			_, err := v3lockpb.NewLockClient(s.Client().ActiveConnection()).Lock(ctx, request)
			return err
		},
		"the Election service elects despite a saved key": func(ctx context.Context, s *concurrency.Session) error {
			request := &v3electionpb.CampaignRequest{Name: []byte("/job"), Lease: int64(s.Lease())}
			_, err := v3electionpb.NewElectionClient(s.Client().ActiveConnection()).Campaign(ctx, request)
			return err
		},
		"the saved key stays if the client only looks up the leader": func(ctx context.Context, s *concurrency.Session) error {
			_, err := concurrency.NewElection(s, "/job").Leader(ctx)
			return err
		},
		"the saved key stays if the client only updates an existing key": func(ctx context.Context, s *concurrency.Session) error {
			exists := clientv3.Compare(clientv3.Version(savedLock), ">", 0)
			resp, err := s.Client().Txn(ctx).If(exists).Then(clientv3.OpPut(savedLock, "mine")).Commit()
			if err == nil && !resp.Succeeded {
				err = errors.New("the key is gone")
			}
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := runContender(t, try, func(c harness.Candidate) *harness.Result { return execute(t, oneMember, c, startManager) })
			require.Equal(t, record.Passed, r.Outcome, r.String())
		})
	}
}

// The harness deletes a preloaded lock key that would block the client. The embedded engine, on which separate programs are tested, sets up
// its own etcd servers, so it needs its own test of that deletion.
func TestEmbeddedMemberDeletesSavedLock(t *testing.T) {
	testutil.SkipIfShort(t)
	r := realtime.Repeat(t, func(a *realtime.Attempt) *harness.Result {
		return runContender(a, tryMutex, func(c harness.Candidate) *harness.Result {
			return executeEmbedded(t, oneMember, c, harness.Options{}, startManager)
		})
	})
	require.Equal(t, record.Passed, r.Outcome, r.String())
}

func tryMutex(ctx context.Context, s *concurrency.Session) error {
	return concurrency.NewMutex(s, "/job").TryLock(ctx)
}

// runContender preloads etcd with the lock key of an earlier owner, and runs a client that calls try. It fails the test if try returns an
// error.
func runContender(t testing.TB, try lockAttempt, run func(harness.Candidate) *harness.Result) *harness.Result {
	t.Helper()
	w := harness.Keys(map[string]string{savedLock: "old owner", "/services/1": "address"})
	cluster.SetLeasedKeys(w, []string{savedLock, "/services/1"})
	got := errors.New("it never ran")
	code := func(ctx context.Context, c *clientv3.Client) error {
		limited, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		s, err := concurrency.NewSession(c, concurrency.WithTTL(6))
		if err != nil {
			return err
		}
		got = errors.Join(try(limited, s), s.Close())
		// The watch can be judged only if the other preloaded key, /services/1, has not been deleted along with the lock key.
		return watching("/services/", time.Hour)(ctx, c)
	}
	r := run(harness.NewClient("contender", code, w))
	assert.NoError(t, got)
	return r
}
