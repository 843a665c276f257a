package tidb_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
	"github.com/stormwatch/stormwatch/manager/tidb"
)

// startPrometheus starts a fake Prometheus that handles every query with answer, and writes its address to the cluster c.
func startPrometheus(t *testing.T, c *testcluster.Fake, answer http.HandlerFunc) {
	t.Helper()
	server := httptest.NewServer(answer)
	t.Cleanup(server.Close)
	host, port, err := net.SplitHostPort(server.Listener.Addr().String())
	require.NoError(t, err)
	c.Put("/topology/prometheus", fmt.Sprintf(`{"ip":%q,"binary_path":"/bin/prometheus","port":%s}`, host, port))
}

func jsonHandler(body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte(body))
	}
}

func vector(samples string) http.HandlerFunc {
	return jsonHandler(`{"status":"success","data":{"resultType":"vector","result":[` + samples + `]}}`)
}

// fastConfig has short timeouts, for tests in real time.
func fastConfig() manager.Config {
	return manager.Config{
		Prefixes: []string{"/"},
		Watch:    guard.Options{RequestTimeout: time.Second, BackoffCap: 300 * time.Millisecond},
	}
}

func startProxyManager(t *testing.T, targets ...manager.Target) *manager.Manager {
	t.Helper()
	m, err := manager.New(fastConfig())
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, m.Close()) })
	require.NoError(t, m.Apply(t.Context(), targets))
	return m
}

// startClusters starts a fake etcd cluster for each name, and one manager for all of them.
func startClusters(t *testing.T, names ...string) (*manager.Manager, map[string]*testcluster.Fake) {
	t.Helper()
	fakes := make(map[string]*testcluster.Fake)
	var targets []manager.Target
	for _, name := range names {
		c := testcluster.StartFake(t, 1)
		fakes[name] = c
		targets = append(targets, manager.Target{Cluster: name, Endpoints: c.Endpoints(), DialOptions: c.DialOptions()})
	}
	return startProxyManager(t, targets...), fakes
}

func TestFindPrometheusParsesAnnouncement(t *testing.T) {
	m, fakes := startClusters(t, "alpha")
	c, err := m.Cluster("alpha")
	require.NoError(t, err)

	_, err = tidb.FindPrometheus(t.Context(), c)
	require.ErrorIs(t, err, tidb.ErrNoPrometheus)
	require.ErrorContains(t, err, `"alpha"`)

	fakes["alpha"].Put("/topology/prometheus", `{"ip":"10.0.0.9","binary_path":"/p","port":9090}`)
	found, err := tidb.FindPrometheus(t.Context(), c)
	require.NoError(t, err)
	require.Equal(t, tidb.Prometheus{IP: "10.0.0.9", BinaryPath: "/p", Port: 9090}, found)
	require.Equal(t, "http://10.0.0.9:9090", found.URL())

	fakes["alpha"].Put("/topology/prometheus", "{")
	_, err = tidb.FindPrometheus(t.Context(), c)
	var syntax *json.SyntaxError
	require.ErrorAs(t, err, &syntax, "the reason is to be found in it")
	for _, value := range []string{
		"", "{}", `{"ip":"a","port":0}`, `{"ip":"a","port":65536}`, `{"ip":"a/b","port":1}`,
		`{"ip":"","port":1}`,
	} {
		fakes["alpha"].Put("/topology/prometheus", value)
		_, err = tidb.FindPrometheus(t.Context(), c)
		var malformed *tidb.AnnouncementError
		require.ErrorAs(t, err, &malformed, value)
		require.Equal(t, "/topology/prometheus", malformed.Key)
		require.NotZero(t, malformed.Revision)
	}
}

func TestFindPrometheusReadsPrefix(t *testing.T) {
	alpha := testcluster.StartCluster(t, "alpha", 1)
	alpha.Put(t, "/topology/prometheus/a", `{"ip":"a.invalid","port":9090}`)
	alpha.Put(t, "/topology/prometheus/b", `{"ip":"b.invalid","port":9090}`)
	c, err := startProxyManager(t, manager.Target{Cluster: "alpha", Endpoints: alpha.Hosts()}).Cluster("alpha")
	require.NoError(t, err)

	found, err := tidb.FindPrometheus(t.Context(), c)
	require.NoError(t, err)
	require.Equal(t, "a.invalid", found.IP)
}

func TestFindPrometheusTriesThreeTimes(t *testing.T) {
	hosts := testcluster.FreeHosts(t, 1)
	c, err := startProxyManager(t, manager.Target{Cluster: "alpha", Endpoints: hosts}).Cluster("alpha")
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), testutil.Timeout)
	defer cancel()
	begun := time.Now()
	_, err = tidb.FindPrometheus(ctx, c)
	var failed *guard.OpError
	require.ErrorAs(t, err, &failed)
	require.GreaterOrEqual(t, time.Since(begun), 2*100*time.Millisecond, "two pauses between three tries")
}

func TestQueryMergesAndLabelsClusters(t *testing.T) {
	m, fakes := startClusters(t, "alpha", "beta", "gamma")
	at := time.UnixMilli(1_700_000_000_500)
	startPrometheus(t, fakes["alpha"], func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("query") != "up" || r.FormValue("time") != strconv.FormatFloat(1_700_000_000.5, 'f', 3, 64) {
			t.Errorf("asked %v", r.Form)
		}
		vector(`{"metric":{"__name__":"up","instance":"a"},"value":[1700000000.5,"1"]}`)(w, r)
	})
	startPrometheus(t, fakes["beta"], vector(`{"metric":{"__name__":"up","cluster":"inner"},"value":[1700000000.5,"0"]}`))
	startPrometheus(t, fakes["gamma"], jsonHandler(
		`{"status":"success","warnings":["slow"],"data":{"resultType":"scalar","result":[1700000000.5,"7"]}}`))

	got, err := tidb.Querier{Manager: m}.Query(t.Context(), "up", at)
	require.NoError(t, err)
	require.Empty(t, got.Errors)
	require.Equal(t, map[string][]string{"gamma": {"slow"}}, got.Warnings)
	ts := model.Time(at.UnixMilli())
	require.Equal(t, model.Vector{
		{Metric: model.Metric{"__name__": "up", "instance": "a", "cluster": "alpha"}, Value: 1, Timestamp: ts},
		{Metric: model.Metric{"__name__": "up", "exported_cluster": "inner", "cluster": "beta"}, Value: 0, Timestamp: ts},
		{Metric: model.Metric{"cluster": "gamma"}, Value: 7, Timestamp: ts},
	}, got.Samples)
}

func TestQueryOverwritesNoExportedLabel(t *testing.T) {
	m, fakes := startClusters(t, "alpha")
	startPrometheus(t, fakes["alpha"], vector(`{"metric":{"cluster":"outer","exported_cluster":"inner"},"value":[1,"1"]}`))

	got, err := tidb.Querier{Manager: m}.Query(t.Context(), "up", time.Now())
	require.NoError(t, err)
	require.Len(t, got.Samples, 1)
	want := model.Metric{"cluster": "alpha", "exported_cluster": "inner", "exported_exported_cluster": "outer"}
	require.Equal(t, want, got.Samples[0].Metric)
}

func TestQueryMergesRangeVectors(t *testing.T) {
	m, fakes := startClusters(t, "alpha")
	startPrometheus(t, fakes["alpha"], jsonHandler(`{"status":"success","data":{"resultType":"matrix","result":[
		{"metric":{"__name__":"up"},"values":[[1,"1"],[2,"0"]]}]}}`))
	got, err := tidb.Querier{Manager: m}.Query(t.Context(), "up[1m]", time.Now())
	require.NoError(t, err)
	require.Len(t, got.Series, 1)
	require.Equal(t, model.Metric{"__name__": "up", "cluster": "alpha"}, got.Series[0].Metric)
	require.Len(t, got.Series[0].Values, 2)
}

func TestQueryToleratesHungPrometheus(t *testing.T) {
	testutil.SkipIfShort(t)
	m, fakes := startClusters(t, "alpha", "beta", "gamma")
	startPrometheus(t, fakes["alpha"], vector(`{"metric":{},"value":[1,"1"]}`))
	startPrometheus(t, fakes["beta"], func(_ http.ResponseWriter, r *http.Request) {
		// Read the body first, because net/http cancels the context of an abandoned request only after the request's body has been read.
		_ = r.ParseForm()
		<-r.Context().Done()
	})
	begun := time.Now()
	got, err := tidb.Querier{Manager: m, Timeout: 500 * time.Millisecond}.Query(t.Context(), "up", time.Now())
	require.NoError(t, err)
	require.Less(t, time.Since(begun), testutil.Timeout/2)
	require.Len(t, got.Samples, 1)
	require.Len(t, got.Errors, 2)
	require.ErrorIs(t, got.Errors["beta"], context.DeadlineExceeded)
	var failed *tidb.QueryError
	require.ErrorAs(t, got.Errors["beta"], &failed)
	require.Equal(t, "beta", failed.Cluster)
	require.Equal(t, "up", failed.Query)
	require.ErrorIs(t, got.Errors["gamma"], tidb.ErrNoPrometheus)
}

func TestQueryFailsIfAllClustersFail(t *testing.T) {
	m, fakes := startClusters(t, "alpha", "beta")
	startPrometheus(t, fakes["alpha"], func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json; charset=utf-8")
		w.WriteHeader(http.StatusBadRequest)
		_, _ = w.Write([]byte(`{"status":"error","errorType":"bad_data","error":"parse error"}`))
	})
	startPrometheus(t, fakes["beta"], func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "no", http.StatusBadGateway)
	})
	_, err := tidb.Querier{Manager: m}.Query(t.Context(), "up(", time.Now())
	require.ErrorContains(t, err, "answered bad_data: parse error")
	require.ErrorContains(t, err, "answered 502 Bad Gateway")

	none := startProxyManager(t)
	got, err := tidb.Querier{Manager: none}.Query(t.Context(), "up", time.Now())
	require.NoError(t, err)
	require.Empty(t, got.Samples)
}

func TestQueryRunsClustersConcurrently(t *testing.T) {
	m, fakes := startClusters(t, "alpha", "beta")
	var asked sync.WaitGroup
	asked.Add(len(fakes))
	for _, c := range fakes {
		startPrometheus(t, c, func(w http.ResponseWriter, r *http.Request) {
			// Neither Prometheus answers until both have received the query, so querying the clusters one after the other would hang.
			asked.Done()
			asked.Wait()
			vector(`{"metric":{},"value":[1,"1"]}`)(w, r)
		})
	}
	answered := make(chan tidb.Metrics, 1)
	go func() {
		got, _ := tidb.Querier{Manager: m}.Query(t.Context(), "up", time.Now())
		answered <- got
	}()
	select {
	case got := <-answered:
		require.Empty(t, got.Errors)
		require.Len(t, got.Samples, 2)
	case <-time.After(testutil.Timeout):
		asked.Done()
		require.Fail(t, "one waits for the other")
	}
}

func TestQueryFailsIfUnboundOrClosed(t *testing.T) {
	m := startProxyManager(t)
	none, err := m.Cluster("")
	require.NoError(t, err)
	_, err = tidb.FindPrometheus(t.Context(), none)
	require.ErrorIs(t, err, manager.ErrNoCluster)
	_, err = tidb.Querier{Manager: m}.QueryCluster(t.Context(), none, "up", time.Now())
	require.ErrorIs(t, err, manager.ErrNoCluster)
	require.NoError(t, m.Close())
	_, err = tidb.Querier{Manager: m}.Query(t.Context(), "up", time.Now())
	require.ErrorIs(t, err, manager.ErrClosed)
}

func TestQueryOfRemovedClusterFails(t *testing.T) {
	m, _ := startClusters(t, "alpha")
	c, err := m.Cluster("alpha")
	require.NoError(t, err)
	require.NoError(t, m.Apply(t.Context(), nil))
	_, err = tidb.Querier{Manager: m}.QueryCluster(t.Context(), c, "up", time.Now())
	require.ErrorIs(t, err, manager.ErrClusterGone)
}
