package harness_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"go.uber.org/zap"
	"golang.org/x/net/websocket"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/recorder"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// lockHolder takes a lock once with the Lock or the Election service, and keeps renewing its lease even if it releases the lock.
func lockHolder(service string, release bool) clientCode {
	return func(ctx context.Context, c *clientv3.Client) error {
		session, err := concurrency.NewSession(c, concurrency.WithTTL(6))
		if err != nil {
			return err
		}
		defer session.Close()
		name, lease := []byte("/jobs/night"), int64(session.Lease())
		locks, elections := v3lockpb.NewLockClient(c.ActiveConnection()), v3electionpb.NewElectionClient(c.ActiveConnection())
		var held *v3lockpb.LockResponse
		var won *v3electionpb.CampaignResponse
		if service == "lock" {
			held, err = locks.Lock(ctx, &v3lockpb.LockRequest{Name: name, Lease: lease})
		} else {
			won, err = elections.Campaign(ctx, &v3electionpb.CampaignRequest{Name: name, Lease: lease})
		}
		if release && held != nil {
			_, err = locks.Unlock(ctx, &v3lockpb.UnlockRequest{Key: held.GetKey()})
		} else if release && won != nil {
			_, err = elections.Resign(ctx, &v3electionpb.ResignRequest{Leader: won.GetLeader()})
		}
		if err == nil {
			<-ctx.Done()
		}
		return err
	}
}

// everySecond makes a call every second, with a timeout of a second.
func everySecond(call clientCode) clientCode {
	return func(ctx context.Context, c *clientv3.Client) error {
		runstate.Poll(ctx, time.Second, func() {
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			_ = call(ctx, c)
		})
		return nil
	}
}

// txnPoller polls a key with a transaction that reads it only if its revision has changed.
func txnPoller(key string) clientCode {
	known := int64(0)
	return everySecond(func(ctx context.Context, c *clientv3.Client) error {
		r, err := c.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", known)).Else(clientv3.OpGet(key)).Commit()
		if err == nil && !r.Succeeded {
			known = r.Responses[0].GetResponseRange().GetKvs()[0].GetModRevision()
		}
		return err
	})
}

func TestUncommonCallsAreDecodedOrReported(t *testing.T) {
	testutil.SkipIfShort(t)
	hang, kill := fault.HangDisk, fault.Kill
	revoke := func(m harness.Referrer) fault.Fault { return fault.LoseLease(m.(*harness.Member).Cluster()) }
	watch, newest := watching("/shop/", time.Hour), clientv3.WithSort(clientv3.SortByModRevision, clientv3.SortDescend)
	list := func(o ...clientv3.OpOption) clientCode {
		return polling(time.Second, time.Second, clientv3.OpGet("/shop/", append(o, clientv3.WithPrefix())...))
	}
	sortedStream := everySecond(func(ctx context.Context, c *clientv3.Client) error {
		parts, err := c.GetStream(ctx, "/shop/", clientv3.WithPrefix(), newest)
		if err == nil {
			_, err = clientv3.GetStreamToGetResponse(parts)
		}
		return err
	})
	asksForLeader := everySecond(func(ctx context.Context, c *clientv3.Client) error {
		_, err := v3electionpb.NewElectionClient(c.ActiveConnection()).Leader(ctx, &v3electionpb.LeaderRequest{Name: []byte("/jobs")})
		return err
	})
	const passed, failed, unjudged = record.Passed, record.Failed, record.NotJudged
	for name, test := range map[string]struct {
		code     clientCode
		fault    func(harness.Referrer) fault.Fault
		want     record.Outcome
		wantText string
	}{
		"fails a client that does not retake its lock after losing the lease": {
			lockHolder("lock", false), revoke, failed, "own key /jobs/night/",
		},
		"fails a client that does not campaign again after losing the lease": {
			lockHolder("election", false), revoke, failed, "own key /jobs/night/",
		},
		"passes a client that gives up its lock with Unlock": {
			concurrently(watch, lockHolder("lock", true)), kill, passed, "",
		},
		"passes a client that gives up its leadership with Resign": {
			concurrently(watch, lockHolder("election", true)), kill, passed, "",
		},
		"passes a sorted poll whose limit covers all keys": {list(newest, clientv3.WithLimit(100)), hang, passed, ""},
		"does not judge a poll of only the two newest keys": {
			list(newest, clientv3.WithLimit(2)), hang, unjudged, "selections are ignored",
		},
		"passes a poll by a transaction that reads only a changed key": {txnPoller("/shop/a"), hang, passed, ""},
		"fails a stale watch although a transaction polls one of its keys": {
			concurrently(watch, txnPoller("/shop/a")), hang, failed, "freshness",
		},
		"fails a stale watch although the client polls the key names": {
			concurrently(watch, list(clientv3.WithKeysOnly())), hang, failed, "freshness",
		},
		"fails a client whose sorted range stream etcd refuses": {
			concurrently(watch, sortedStream), kill, failed, "does not support custom sort orders",
		},
		"does not judge a client that only makes undecoded Leader calls": {
			asksForLeader, kill, unjudged, "Stormwatch does not read its calls to Leader",
		},
	} {
		t.Run(name, func(t *testing.T) {
			scenario := harness.Scenario{Name: "a-test", Clusters: threeMembers, Body: func(w *harness.World) {
				alpha := w.Cluster("alpha")
				w.StartManager(harness.WatchOn(alpha.Leader()))
				w.Inject(test.fault(alpha.Leader())).RequireRecovery(alpha)
			}}
			timing := bound.Production().Brief()
			client := harness.NewClient("mine", test.code, harness.Keys(shopKeys))
			r := harness.Execute(t.Context(), virtual.New(t, 1), scenario, client, harness.Options{Timing: &timing})
			require.Equal(t, test.want, r.Outcome, r)
			require.Contains(t, r.String(), test.wantText)
		})
	}
}

func TestHTTPCallsAreDecodedOrReported(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	e := embedded.Engine{}
	board, recorder := point.NewBoard(e.Timing().Heartbeat, nil), recorder.New(e.Timing())
	defer board.Close()
	env := harness.Env{Timing: e.Timing(), Board: board, Recorder: recorder, Dir: t.TempDir(), Log: zap.NewNop()}
	cluster, err := e.Start(t.Context(), harness.Spec{Name: "alpha", Members: 1}, env)
	require.NoError(t, err)
	defer func() { require.NoError(t, cluster.Close()) }()
	url, err := cluster.(engine.Doors).Doors(1)("m1")
	require.NoError(t, err)
	web := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	post := func(path, body string) {
		answer, err := web.Post(url+path, "application/json", strings.NewReader(body))
		require.NoError(t, err)
		_, _ = io.Copy(io.Discard, answer.Body)
		require.NoError(t, answer.Body.Close())
	}
	var why string
	var leased []string
	var open []delivery.Range
	var updates []delivery.Update
	look := func() {
		recorder.UpdateDeliveryLog("alpha", func(l *delivery.Log) {
			why, _ = l.NotJudgedReason(func(string) bool { return false })
			leased, open, updates = l.UnrenewedKeys(), l.Open(), l.Copy().Updates
		})
	}

	post("/v2/keys/a", "")
	look()
	require.Contains(t, why, "has no v2 API")

	post("/v3/lease/grant", `{"ID": 10, "TTL": 60}`)
	post("/v3/lock/lock", `{"name": "am9i", "lease": 10}`)
	post("/v3/election/leader", `{"name": "am9i"}`)
	look()
	require.Equal(t, []string{"job/a"}, leased)
	require.Contains(t, why, "does not read its calls to /v3/election/leader")
	post("/v3/lock/unlock", `{"key": "am9iL2E="}`)
	look()
	require.Empty(t, leased)

	socket, err := websocket.Dial("ws"+strings.TrimPrefix(url, "http")+"/v3/watch", "", url)
	require.NoError(t, err)
	var message string
	require.NoError(t, websocket.Message.Send(socket, `{"create_request": {"key": "aw=="}}`))
	require.NoError(t, websocket.Message.Receive(socket, &message))
	post("/v3/kv/put", `{"key": "aw=="}`)
	require.NoError(t, websocket.Message.Receive(socket, &message))
	look()
	require.Equal(t, []delivery.Range{{Key: "k"}}, open)
	require.Len(t, updates, 1)
	require.NoError(t, socket.Close())
	require.Eventually(t, func() bool { look(); return len(open) == 0 }, 10*time.Second, time.Millisecond)
}
