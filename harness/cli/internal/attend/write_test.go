package attend_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/attend"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// probeKey is the key that a session writes when a test sets Options.Write.
const probeKey = counters.Prefix + "probe"

// A member that applies no raft entries cannot answer a login. The session's writer must keep writing through the other members, and remove
// its key at the end.
func TestWriterSurvivesHungMemberAndCleansUp(t *testing.T) {
	testutil.Long(t)
	written := func(o *attend.Options) { o.Write = probeKey + "={n}" }
	s := runSessionOn(t, harness.Spec{Name: "alpha", Members: 3, Auth: true}, pollingProgram, written, func(w *harness.World) {
		w.StartManager()
		hang := w.Inject(fault.HangApply(w.Cluster("alpha").Followers()[0]))
		w.Sleep(5 * time.Minute)
		hang.Heal()
		w.Sleep(10 * time.Second)
	})
	require.NoError(t, s.err)
	n := 0
	for _, c := range s.results[0].Record.Commits {
		if c.Subject.Name == probeKey {
			n++
		}
	}
	require.Greater(t, n, 200)
	require.Empty(t, s.leftover.Kvs)
}

// writeRequest is a request of the session that puts or deletes a key.
type writeRequest struct {
	number     int // counts from 1
	isDeletion bool
	send       func() error
}

// writeHook sends a request, or fails it. other is a client that does not belong to the session.
type writeHook func(r writeRequest, other *clientv3.Client) error

// runWriter runs a session that writes probeKey for the given time, and passes each of its writes through hook.
func runWriter(t *testing.T, length time.Duration, hook writeHook) *sessionOutput {
	t.Helper()
	var other *clientv3.Client
	var writes atomic.Int64
	intercept := func(
		ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
	) error {
		send := func() error { return invoke(ctx, method, req, reply, conn, opts...) }
		r := writeRequest{send: send}
		switch req := req.(type) {
		case *pb.PutRequest:
		case *pb.DeleteRangeRequest:
			r.isDeletion = true
		case *pb.TxnRequest:
			r.isDeletion = req.Success[0].GetRequestDeleteRange() != nil
		default:
			return send()
		}
		r.number = int(writes.Add(1))
		return hook(r, other)
	}
	change := func(o *attend.Options) {
		other = newClient(t, o)
		config, err := o.Config()
		require.NoError(t, err)
		config.DialOptions = append(slices.Clone(config.DialOptions), grpc.WithChainUnaryInterceptor(intercept))
		o.Config = func() (clientv3.Config, error) { return config, nil }
		o.Write = probeKey + "={n}"
	}
	return runSession(t, pollingProgram, change, func(w *harness.World) {
		w.StartManager()
		defer other.Close()
		w.Sleep(length)
		w.CloseManager()
	})
}

func newClient(t *testing.T, o *attend.Options) *clientv3.Client {
	config, err := o.Config()
	require.NoError(t, err)
	client, err := clientv3.New(config)
	require.NoError(t, err)
	return client
}

// putTheirs puts probeKey as another client does, with a lease if ttl is not zero.
func putTheirs(t *testing.T, other *clientv3.Client, ttl int64) {
	lease := clientv3.NoLease
	if ttl > 0 {
		granted, err := other.Grant(other.Ctx(), ttl)
		require.NoError(t, err)
		lease = granted.ID
	}
	_, err := other.Put(other.Ctx(), probeKey, "theirs", clientv3.WithLease(lease))
	require.NoError(t, err)
}

func requireTheirs(t *testing.T, s *sessionOutput) {
	t.Helper()
	require.Len(t, s.leftover.Kvs, 1)
	require.Equal(t, "theirs", string(s.leftover.Kvs[0].Value))
}

// lastWrite returns when the session last saw a new value of a key.
func lastWrite(s *sessionOutput, key string) (at time.Duration) {
	for _, c := range s.results[0].Record.Commits {
		if c.Subject.Name == key && c.Value != "" {
			at = c.At
		}
	}
	return at
}

func TestWriterRefusesExistingKey(t *testing.T) {
	testutil.SkipIfShort(t)
	for name, ttl := range map[string]int64{"without a lease": 0, "with a lease": 600} {
		t.Run(name, func(t *testing.T) {
			existing := func(o *attend.Options) {
				o.Write = probeKey + "={n}"
				other := newClient(t, o)
				defer other.Close()
				putTheirs(t, other, ttl)
			}
			s := runSession(t, pollingProgram, existing, func(w *harness.World) {
				w.StartManager()
				w.Sleep(5 * time.Second)
			})
			requireTheirs(t, s)
			require.ErrorIs(t, s.err, attend.ErrKeyExists)
			require.ErrorContains(t, s.err, "name a new key under the watched prefix")
			require.Empty(t, s.results)
		})
	}
}

// The other client puts the key just before a request of the session arrives, so only a comparison in that request can protect the key.
func TestWriterYieldsToAnotherClient(t *testing.T) {
	testutil.SkipIfShort(t)
	for name, test := range map[string]struct {
		write int
		ttl   int64
	}{
		"before the first write, as a second session does": {write: 1, ttl: 180},
		"before a later write":                             {write: 3},
		"before a later write, with a lease":               {write: 3, ttl: 600},
	} {
		t.Run(name, func(t *testing.T) {
			s := runWriter(t, 10*time.Second, func(r writeRequest, other *clientv3.Client) error {
				if r.number == test.write {
					putTheirs(t, other, test.ttl)
				}
				return r.send()
			})
			requireTheirs(t, s)
			require.ErrorContains(t, s.err, "another client has written")
			require.Empty(t, s.failed())
		})
	}
}

// A put with ignore_lease leaves the session's lease on the key, so only the value shows that the key belongs to another client.
func TestWriterYieldsToPutThatKeepsItsLease(t *testing.T) {
	testutil.SkipIfShort(t)
	for name, isDue := range map[string]func(writeRequest) bool{
		"before a write":      func(r writeRequest) bool { return r.number == 3 },
		"before the deletion": func(r writeRequest) bool { return r.isDeletion },
	} {
		t.Run(name, func(t *testing.T) {
			s := runWriter(t, 10*time.Second, func(r writeRequest, other *clientv3.Client) error {
				if isDue(r) {
					_, err := other.Put(other.Ctx(), probeKey, "theirs", clientv3.WithIgnoreLease())
					assert.NoError(t, err)
				}
				return r.send()
			})
			requireTheirs(t, s)
		})
	}
}

func TestWriterContinuesAfterLosingKeyOrResponse(t *testing.T) {
	testutil.SkipIfShort(t)
	for name, hook := range map[string]writeHook{
		"the responses to the first writes are lost": func(r writeRequest, _ *clientv3.Client) error {
			err := r.send()
			if r.number == 1 || r.number == 2 {
				return rpctypes.ErrGRPCTimeout
			}
			return err
		},
		"another client deletes the key": func(r writeRequest, other *clientv3.Client) error {
			if r.number == 3 {
				_, err := other.Delete(other.Ctx(), probeKey)
				require.NoError(t, err)
			}
			return r.send()
		},
		"the lease ends": func(r writeRequest, other *clientv3.Client) error {
			if r.number == 3 {
				found, err := other.Get(other.Ctx(), probeKey)
				require.NoError(t, err)
				_, err = other.Revoke(other.Ctx(), clientv3.LeaseID(found.Kvs[0].Lease))
				require.NoError(t, err)
			}
			return r.send()
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := runWriter(t, 10*time.Second, hook)
			require.NoError(t, s.err)
			require.Greater(t, lastWrite(s, probeKey), 7*time.Second)
			require.Empty(t, s.leftover.Kvs)
		})
	}
}

// The writer has no connection after an error, and its newest lease is not the lease of the key.
func TestWriterCleansUpAfterFailedWrite(t *testing.T) {
	testutil.SkipIfShort(t)
	s := runWriter(t, 10*time.Second, func(r writeRequest, _ *clientv3.Client) error {
		if r.number > 1 && !r.isDeletion {
			return rpctypes.ErrGRPCTimeout
		}
		return r.send()
	})
	require.NoError(t, s.err)
	require.Empty(t, s.leftover.Kvs)
}

func TestWriterDoesNotDeleteAnotherClientsKey(t *testing.T) {
	testutil.SkipIfShort(t)
	s := runWriter(t, 5*time.Second, func(r writeRequest, other *clientv3.Client) error {
		if r.isDeletion {
			putTheirs(t, other, 600)
		}
		return r.send()
	})
	requireTheirs(t, s)
}

func TestWriterLeavesPlaceholderInKey(t *testing.T) {
	testutil.SkipIfShort(t)
	const key = probeKey + "{n}"
	s := runSession(t, pollingProgram, func(o *attend.Options) { o.Write = key + "={n}" }, func(w *harness.World) {
		w.StartManager()
		w.Sleep(5 * time.Second)
	})
	require.NoError(t, s.err)
	require.Positive(t, lastWrite(s, key))
	require.Empty(t, s.leftover.Kvs)
}
