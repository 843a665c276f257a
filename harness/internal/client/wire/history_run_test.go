package wire_test

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"path"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/internal/judge"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/recorder"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// here returns the caller's line. As a key, it shows which line a request should have.
func here() string {
	_, file, line, _ := runtime.Caller(1)
	return fmt.Sprint(path.Base(file), ":", line)
}

// runWithFault runs a client whose watch is on the leader, and injects a fault into the leader.
func runWithFault(t *testing.T, inject func(harness.Referrer) fault.Fault, code func(context.Context, *clientv3.Client)) *harness.Result {
	scenario := harness.Scenario{
		Name: "a-test", Clusters: []harness.Spec{{Name: "alpha", Members: 3}},
		Body: func(w *harness.World) {
			alpha := w.Cluster("alpha")
			w.StartManager(harness.WatchOn(alpha.Leader()))
			w.Inject(inject(alpha.Leader())).RequireRecovery(alpha)
		},
	}
	client := harness.NewClient("mine", func(ctx context.Context, c *clientv3.Client) error {
		code(ctx, c)
		return nil
	}, harness.Keys(map[string]string{"/shop/a": "1", "/shop/token": "made-up-4711"}))
	timing := bound.Production().Brief()
	return harness.Execute(t.Context(), virtual.New(t, 1), scenario, client, harness.Options{Timing: &timing})
}

func watchShop(ctx context.Context, c *clientv3.Client) {
	for range c.Watch(ctx, "/shop/", clientv3.WithPrefix()) {
	}
}

func TestHistoryNamesTheLinesOfTheClient(t *testing.T) {
	testutil.SkipIfShort(t)
	var sessionLine, lockLine string
	r := runWithFault(t, fault.Kill, func(ctx context.Context, c *clientv3.Client) {
		c.Watch(ctx, here())
		_, _ = c.Get(ctx, here())
		_, _ = c.Txn(ctx).Then(clientv3.OpPut(here(), "")).Commit()
		var session *concurrency.Session
		sessionLine = func() string { session, _ = concurrency.NewSession(c, concurrency.WithContext(ctx)); return here() }()
		_, lockLine = concurrency.NewMutex(session, "/lock").Lock(ctx), here()
		watchShop(ctx, c)
	})

	var ownLines []string
	sites := map[string]string{}
	for _, q := range r.Record.DeliveryLog("alpha").Requests {
		sites[q.Method] = q.Site
		if strings.HasPrefix(q.Key, "history_run_test.go:") {
			require.Equal(t, q.Key, q.Site, q.Method)
			ownLines = append(ownLines, q.Method)
		}
		if q.OpensWatch {
			require.NotEmpty(t, q.Site, q.Key)
		}
	}
	require.Equal(t, []string{"Watch", "Range", "TxnPut", "Watch"}, slices.Compact(ownLines), "the last watch is resumed")
	require.Equal(t, lockLine, sites["CompareAndPut"])
	require.Equal(t, sessionLine, sites["LeaseGrant"])
	require.Equal(t, sessionLine+" (grant)", sites["LeaseKeepAlive"])
	require.NotContains(t, sites, "Put", "only the workload puts")
}

func TestReopenedWatchKeepsItsLine(t *testing.T) {
	testutil.SkipIfShort(t)
	r := runWithFault(t, fault.Kill, func(ctx context.Context, c *clientv3.Client) {
		go watchShop(ctx, c)
		time.Sleep(time.Second)
		for range 40 {
			one, cancel := context.WithTimeout(ctx, 120*time.Millisecond)
			for range c.Watch(one, here()) {
			}
			cancel()
		}
		<-ctx.Done()
	})

	watches := 0
	for _, q := range r.Record.DeliveryLog("alpha").Requests {
		if q.OpensWatch && q.Key == q.Site {
			watches += q.Count
		}
	}
	require.Greater(t, watches, 32)
}

func TestHistoryHidesTheSecretsOfTheWorkload(t *testing.T) {
	testutil.SkipIfShort(t)
	r := runWithFault(t, fault.Kill, func(ctx context.Context, c *clientv3.Client) {
		_, _ = c.Get(ctx, "/auth/made-up-4711")
		watchShop(ctx, c)
	})
	require.Contains(t, r.Record.Transcript(record.TranscriptOptions{}), "Range /auth/***")
}

func TestConcurrentWatchesHaveNoWrongLine(t *testing.T) {
	testutil.SkipIfShort(t)
	r := runWithFault(t, fault.Kill, func(ctx context.Context, c *clientv3.Client) {
		go func() { c.Watch(ctx, here()) }()
		go func() { c.Watch(ctx, here()) }()
		watchShop(ctx, c)
	})

	watches := 0
	for _, q := range r.Record.DeliveryLog("alpha").Requests {
		if q.OpensWatch && q.Key != "/shop/*" {
			watches++
			require.Contains(t, []string{q.Key, ""}, q.Site)
		}
	}
	require.GreaterOrEqual(t, watches, 2)
}

func TestVerdictsDoNotDependOnTheHistory(t *testing.T) {
	testutil.SkipIfShort(t)
	r := runWithFault(t, fault.HangDisk, watchShop)
	require.Equal(t, record.Failed, r.Outcome)
	judged := func() []string {
		all := []string{r.Record.Digest()}
		for _, v := range judge.Record(r.Record).Verdicts {
			all = append(all, fmt.Sprint(v.Check, v.Outcome, v.Evidence, v.Diagnosis, v.Symptom, v.At))
		}
		return all
	}

	want, log := judged(), r.Record.DeliveryLog("alpha")
	require.NotEmpty(t, log.Requests)
	log.Requests = nil
	require.Equal(t, want, judged())
	log.Requests, log.RequestsFullAt = []delivery.Request{{Method: "Range", Count: 1e6, Done: delivery.Never, Failed: true}}, time.Second
	require.Equal(t, want, judged())
}

func TestHistoryInRealTime(t *testing.T) {
	testutil.SkipIfShort(t)
	e := embedded.Engine{}
	board, first := point.NewBoard(e.Timing().Heartbeat, nil), recorder.New(e.Timing())
	defer board.Close()
	env := harness.Env{Timing: e.Timing(), Board: board, Recorder: first, Dir: t.TempDir(), Log: zap.NewNop()}
	cluster, err := e.Start(t.Context(), harness.Spec{Name: "alpha", Members: 1}, env)
	require.NoError(t, err)
	defer func() { require.NoError(t, cluster.Close()) }()
	connect := func(t *testing.T, config clientv3.Config) *clientv3.Client {
		config.Logger = zap.NewNop()
		c, err := clientv3.New(config)
		require.NoError(t, err)
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	rows := func(manager *recorder.Recorder) (all []string) {
		for _, q := range manager.Copy().DeliveryLog("alpha").Requests {
			if !strings.HasSuffix(q.Method, "waits for a connection") { // which only a busy machine records
				all = append(all, fmt.Sprintf("%s %s %v %s [%s]", q.Method, q.Key, q.Members, q.Result, q.Site))
			}
		}
		return all
	}

	t.Run("Go code has its lines, and the control client has no history", func(t *testing.T) {
		first.ManagerStarted()
		endpoints := []string{cluster.Endpoint("m1")}
		options := cluster.DialOptions
		_, err := connect(t, clientv3.Config{Endpoints: endpoints, DialOptions: options(-1)}).Get(t.Context(), "/control")
		require.NoError(t, err)

		c := connect(t, clientv3.Config{Endpoints: endpoints, DialOptions: options(1)})
		watch, _ := here(), c.Watch(t.Context(), "/a")
		get := func() string { _, _ = c.Get(t.Context(), "/a"); return here() }()
		require.Equal(t, []string{"Watch /a [m1] ok [" + watch + "]", "Range /a [m1] ok [" + get + "]"}, rows(first))
	})

	t.Run("a program's gRPC and JSON calls have no lines", func(t *testing.T) {
		second := first.Fork()
		endpoint, err := cluster.(engine.Doors).Doors(2)("m1")
		require.NoError(t, err)
		_, err = connect(t, clientv3.Config{Endpoints: []string{endpoint}}).Put(t.Context(), "/a", "hunter2")
		require.NoError(t, err)

		key := base64.StdEncoding.EncodeToString([]byte("/b"))
		for _, call := range [][2]string{
			{"kv/range", `{"key": "` + key + `"}`},
			{"kv/put", `{"key": "` + key + `", "lease": 26}`},
			{"lease/grant", `{"ID": 26, "TTL": 60}`},
			{"lease/keepalive", `{"ID": 26}`},
		} {
			response, err := http.Post(endpoint+"/v3/"+call[0], "application/json", strings.NewReader(call[1]))
			require.NoError(t, err)
			_, err = io.ReadAll(response.Body)
			require.NoError(t, err)
			require.NoError(t, response.Body.Close())
		}
		require.Equal(t, []string{
			"Put /a [m1] ok []",
			"Range /b [m1] ok []",
			"Put /b [m1] requested lease not found []",
			"LeaseGrant 1a [m1] ok, TTL 60s []",
			"LeaseKeepAlive 1a [m1] ok []",
		}, rows(second))
	})
}
