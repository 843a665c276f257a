package settings_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/connectivity"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

const key, value = "/settings/key", "value"

func TestClientv3(t *testing.T) {
	testutil.Long(t)
	for name, run := range map[string]func(context.Context, *goFixture){
		"a watch delivers missed events until they are compacted":         watchEvents,
		"keepalive drops the connection to a frozen member":               keepalive,
		"a watch that requires a leader ends on an isolated member":       requireLeader,
		"only a new watcher replaces an expired token":                    expiredToken,
		"only a serializable read returns stale data":                     reads,
		"a watch resumes without an error after a restore":                restore,
		"a key lasts only while its lease is renewed":                     leaseLifetime,
		"a holder that is cut off loses its lock to a rival":              lockOwner,
		"Campaign succeeds with an expired lease but Lock fails":          expiredWaiter,
		"a put without a lease detaches an election key from its lease":   lockKeyLease,
		"a put that compares the revision succeeds only once":             compareAndPut,
		"a capped backoff reconnects within 4 s after a long outage":      cappedBackoff,
		"a watch gets progress only on its own stream and before a reset": quietProgress,
		"a compaction removes the previous value from a deletion":         compactedPreviousValue,
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, virtual.New(t, 1), bound.Production().Brief(), name, func(base *fixture) {
				ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
				f := &goFixture{fixture: base, ctx: ctx}
				defer func() {
					cancel()
					for _, client := range f.clients {
						_ = client.Close() // The error is ignored, because the test case may already have closed the client.
					}
				}()
				f.healthy = f.connect(clientv3.Config{Endpoints: f.target.Endpoints[2:]})
				run(ctx, f)
			})
		})
	}
}

type goFixture struct {
	*fixture
	ctx     context.Context
	healthy *clientv3.Client // a client of a member without faults
	clients []*clientv3.Client
}

// connect returns a client of the first member, unless the configuration has endpoints.
func (f *goFixture) connect(config clientv3.Config) *clientv3.Client {
	config.DialOptions = append(config.DialOptions, f.target.DialOptions...)
	config.Logger = f.target.Log
	if config.Endpoints == nil {
		config.Endpoints = f.target.Endpoints[:1]
	}
	if config.Token == "" {
		config.Username, config.Password = f.target.Username, f.target.Password
	}
	f.clients = append(f.clients, must(clientv3.New(config)))
	return f.clients[len(f.clients)-1]
}

func (f *goFixture) put(value string) int64 {
	return must(f.healthy.Put(f.ctx, key, value)).Header.Revision
}
func (f *goFixture) exists() bool { return must(f.healthy.Get(f.ctx, key)).Count > 0 }

// next returns the next value from a channel. It fails if the channel is closed or stays silent for a minute.
func next[T any](f *goFixture, ch <-chan T) (v T) {
	select {
	case v, open := <-ch:
		require.True(f, open, "the channel is closed")
		return v
	case <-time.After(time.Minute):
		require.Fail(f, "the channel is silent")
		return v
	}
}

// closes reports whether a channel is closed within a time.
func closes[T any](ch <-chan T, within time.Duration) bool {
	for timeout := time.After(within); ; {
		select {
		case _, open := <-ch:
			if !open {
				return true
			}
		case <-timeout:
			return false
		}
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func compactedPreviousValue(ctx context.Context, f *goFixture) {
	client := f.connect(clientv3.Config{})
	f.put(value)
	deleted := must(client.Delete(ctx, key)).Header.Revision
	deletion := func() *clientv3.Event {
		return next(f, client.Watch(ctx, key, clientv3.WithRev(deleted), clientv3.WithPrevKV())).Events[0]
	}
	require.NotNil(f, deletion().PrevKv)

	must(client.Compact(ctx, deleted))
	event := deletion()
	require.Nil(f, event.PrevKv)
	require.Equal(f, key, string(event.Kv.Key))
}

func watchEvents(parent context.Context, f *goFixture) {
	client, rev := f.connect(clientv3.Config{}), f.put("seen")
	missed := f.put("missed")
	must(client.Delete(parent, key))
	ctx, cancel := context.WithCancel(parent)
	defer cancel()
	ch := client.Watch(ctx, key, clientv3.WithRev(rev+1))
	events := next(f, ch).Events
	require.Len(f, events, 2, "one response has both")
	require.Equal(f, missed, events[0].Kv.ModRevision)
	require.Equal(f, clientv3.EventTypeDelete, events[1].Type)
	cancel()
	require.True(f, closes(ch, time.Second))

	f.inject("Compact(alpha)")
	f.Sleep(time.Second)
	ch = client.Watch(parent, key, clientv3.WithRev(rev))
	watchResponse := next(f, ch)
	require.ErrorIs(f, watchResponse.Err(), rpctypes.ErrCompacted)
	require.True(f, closes(ch, time.Second))
}

func keepalive(ctx context.Context, f *goFixture) {
	config := clientv3.Config{DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: 3 * time.Second}
	advised, idle, plain := f.connect(config), f.connect(config), f.connect(clientv3.Config{})
	config.PermitWithoutStream = true
	eager := f.connect(config)
	dropped := func(client *clientv3.Client, within time.Duration) bool {
		ctx, cancel := context.WithTimeout(ctx, within)
		defer cancel()
		return client.ActiveConnection().WaitForStateChange(ctx, connectivity.Ready)
	}
	for _, client := range f.clients {
		must(client.Get(ctx, key))
	}
	advised.Watch(ctx, key)
	plain.Watch(ctx, key)
	require.True(f, dropped(eager, time.Minute), "etcd refuses pings without a stream")
	require.False(f, dropped(idle, time.Minute))
	require.False(f, dropped(advised, time.Minute))

	f.inject("Freeze(first)")
	require.True(f, dropped(advised, 14*time.Second))
	require.False(f, dropped(plain, time.Minute))
}

func requireLeader(ctx context.Context, f *goFixture) {
	client := f.connect(clientv3.Config{})
	ch, plain := client.Watch(clientv3.WithRequireLeader(ctx), key), client.Watch(ctx, key)
	f.inject("Isolate(first)")
	var last error
	for resp := range ch {
		last = resp.Err()
	}
	require.ErrorContains(f, last, "no leader")
	require.False(f, closes(plain, time.Minute))
}

func expiredToken(ctx context.Context, f *goFixture) {
	client := f.connect(clientv3.Config{})
	fixed := f.connect(clientv3.Config{Token: must(client.Authenticate(ctx, f.target.Username, f.target.Password)).Token})
	must(fixed.Get(ctx, key))
	client.Watch(ctx, key)
	f.inject("ExpireTokens(alpha)")
	f.Sleep(time.Second)
	_, err := fixed.Get(ctx, key)
	require.ErrorIs(f, err, rpctypes.ErrInvalidAuthToken)
	must(client.Get(ctx, key))
	for range 2 {
		refused := next(f, client.Watch(ctx, key))
		require.ErrorContains(f, refused.Err(), "invalid auth token", "the stream keeps its token")
	}

	watcher := clientv3.NewWatcher(client)
	defer watcher.Close()
	ch := watcher.Watch(ctx, key)
	f.put(value)
	require.Len(f, next(f, ch).Events, 1)
}

func reads(ctx context.Context, f *goFixture) {
	var config clientv3.Config
	config.Endpoints = f.target.Endpoints
	one, all := f.connect(clientv3.Config{}), f.connect(config)
	get := func(client *clientv3.Client, options ...clientv3.OpOption) string {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		response, err := client.Get(ctx, key, options...)
		if err != nil {
			return "error"
		}
		return string(response.Kvs[0].Value)
	}
	f.put("old")
	f.Sleep(time.Second)
	require.Equal(f, "old", get(all))
	f.inject("Isolate(first)")
	f.put("new")
	require.Equal(f, "old", get(one, clientv3.WithSerializable()))
	require.Equal(f, "error", get(one))
	require.ElementsMatch(f, []string{"error", "new", "new"}, []string{get(all), get(all), get(all)}, "it takes turns")
}

func restore(ctx context.Context, f *goFixture) {
	f.inject("Backup(alpha)")
	ch := f.healthy.Watch(ctx, key)
	for range 20 {
		f.put(value)
	}
	before := f.put(value)
	f.inject("Restore(alpha)")
	require.False(f, closes(ch, time.Minute), "it resumes the watch without an error")
	require.Less(f, must(f.healthy.Get(ctx, key)).Header.Revision, before)
}

func leaseLifetime(ctx context.Context, f *goFixture) {
	client, ttl := f.connect(clientv3.Config{}), 5*time.Second
	_, err := client.Grant(ctx, int64(ttl))
	require.NoError(f, err, "etcd accepts nanoseconds as seconds")
	register := func(id clientv3.LeaseID) bool {
		lacksLease := clientv3.Compare(clientv3.LeaseValue(key), "!=", id)
		return must(client.Txn(ctx).If(lacksLease).Then(clientv3.OpPut(key, value, clientv3.WithLease(id))).Commit()).Succeeded
	}
	old := must(client.Grant(ctx, int64(ttl.Seconds()))).ID
	require.True(f, register(old))
	id := must(client.Grant(ctx, int64(ttl.Seconds()))).ID
	require.True(f, register(id), "the key moves to the new lease")
	require.False(f, register(id))
	short, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	must(client.KeepAlive(short, id))
	f.Sleep(2 * ttl)
	require.False(f, f.exists(), "the renewals end with their context")
	_, err = client.KeepAliveOnce(ctx, id)
	require.ErrorIs(f, err, rpctypes.ErrLeaseNotFound)

	id = must(client.Grant(ctx, int64(ttl.Seconds()))).ID
	renewals := must(client.KeepAlive(ctx, id))
	require.True(f, register(id))
	require.False(f, closes(renewals, 3*ttl))
	must(client.Delete(ctx, key))
	require.False(f, closes(renewals, ttl), "renewals do not reveal a deletion")
	require.True(f, register(id))
	must(f.healthy.Revoke(ctx, id))
	require.False(f, f.exists())
	require.True(f, closes(renewals, ttl))
}

func lockOwner(ctx context.Context, f *goFixture) {
	client := f.connect(clientv3.Config{})
	session, rival := must(concurrency.NewSession(client, concurrency.WithTTL(5))), must(concurrency.NewSession(f.healthy))
	mutex, election := concurrency.NewMutex(session, key), concurrency.NewElection(rival, key)
	owns := func() bool { return must(f.healthy.Txn(ctx).If(mutex.IsOwner()).Commit()).Succeeded }
	require.NoError(f, mutex.Lock(ctx))
	short, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	require.Error(f, election.Campaign(short, value))
	require.True(f, owns())

	f.inject("Blackhole(first)")
	require.NoError(f, election.Campaign(ctx, value))
	require.False(f, owns())
	require.True(f, closes(session.Done(), 2*time.Second))
	f.heal()
	require.Error(f, mutex.Lock(ctx), "its session is over")

	keys := func() int64 { return must(f.healthy.Get(ctx, key, clientv3.WithPrefix())).Count }
	require.NoError(f, rival.Close())
	require.Zero(f, keys(), "closing a session revokes its lease")
	session = must(concurrency.NewSession(client))
	require.NoError(f, concurrency.NewMutex(session, key).Lock(ctx))
	_, _ = client.Close(), session.Close() // The client is closed first, so the session cannot revoke its lease.
	require.NotZero(f, keys())
}

func expiredWaiter(ctx context.Context, f *goFixture) {
	client := f.connect(clientv3.Config{})
	holder, waiter := must(concurrency.NewSession(client)), must(concurrency.NewSession(client))
	election, mutex := concurrency.NewElection(waiter, "/election"), concurrency.NewMutex(waiter, "/mutex")
	leader := concurrency.NewElection(holder, "/election")
	leads := func(election *concurrency.Election) bool {
		own := clientv3.Compare(clientv3.CreateRevision(election.Key()), "=", election.Rev())
		return must(client.Txn(ctx).If(own).Commit()).Succeeded
	}
	require.NoError(f, leader.Campaign(ctx, value))
	require.NoError(f, concurrency.NewMutex(holder, "/mutex").Lock(ctx))
	require.True(f, leads(leader))
	elected, locked := make(chan error, 1), make(chan error, 1)
	go func() { elected <- election.Campaign(ctx, value) }()
	go func() { locked <- mutex.Lock(ctx) }()
	f.Sleep(time.Second)
	require.NoError(f, waiter.Close())
	require.NoError(f, holder.Close())
	require.NoError(f, next(f, elected))
	require.False(f, leads(election))
	require.ErrorIs(f, next(f, locked), concurrency.ErrSessionExpired)
}

func lockKeyLease(ctx context.Context, f *goFixture) {
	session := must(concurrency.NewSession(f.healthy))
	election := concurrency.NewElection(session, key)
	leased := func() bool { return must(f.healthy.Get(ctx, election.Key())).Kvs[0].Lease == int64(session.Lease()) }
	leasedAfterPut := func(options ...clientv3.OpOption) bool {
		must(f.healthy.Put(ctx, election.Key(), value, options...))
		return leased()
	}
	require.NoError(f, election.Campaign(ctx, value))
	require.NoError(f, election.Proclaim(ctx, "address"))
	require.True(f, leased())
	require.True(f, leasedAfterPut(clientv3.WithLease(session.Lease())))
	require.False(f, leasedAfterPut())
}

func compareAndPut(ctx context.Context, f *goFixture) {
	f.put("read")
	kv := must(f.healthy.Get(ctx, key)).Kvs[0]
	for _, first := range []bool{true, false} {
		txn := f.healthy.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", kv.ModRevision)).Then(clientv3.OpPut(key, value))
		require.Equal(f, first, must(txn.Commit()).Succeeded)
	}
}

func cappedBackoff(ctx context.Context, f *goFixture) {
	b := backoff.DefaultConfig
	b.MaxDelay = 3 * time.Second
	var config clientv3.Config
	config.DialOptions = []grpc.DialOption{grpc.WithConnectParams(grpc.ConnectParams{Backoff: b, MinConnectTimeout: 20 * time.Second})}
	ch := f.connect(config).Watch(ctx, key)

	f.inject("Reset(first)")
	f.Sleep(80 * time.Second)
	f.put(value)
	f.heal()

	healed := time.Now()
	require.NotEmpty(f, next(f, ch).Events)
	require.Less(f, time.Since(healed), 4*time.Second)
}

func quietProgress(ctx context.Context, f *goFixture) {
	client := f.connect(clientv3.Config{})
	watching := clientv3.WithRequireLeader(ctx)
	ch := client.Watch(watching, key, clientv3.WithRev(f.put(value)))
	require.Len(f, next(f, ch).Events, 1, "the event that the read has shown already")
	isAnswered := func(ctx context.Context) bool {
		require.NoError(f, client.Watcher.RequestProgress(ctx))
		select {
		case response := <-ch:
			return response.IsProgressNotify()
		case <-time.After(time.Second):
			return false
		}
	}

	require.False(f, isAnswered(ctx), "another context has another stream")
	require.True(f, isAnswered(watching))

	f.inject("Reset(first)")
	f.heal()
	f.Sleep(2 * time.Second)
	require.False(f, isAnswered(watching), "the resumed watch starts at the next revision")
}
