package proxy_test

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/internal/model/recorder"
	"github.com/stormwatch/stormwatch/harness/process"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// A client in a separate process cannot use the harness's gRPC dial options, so a proxy records its traffic. The member list must name only
// the proxies, so that the client cannot bypass them.
func TestProxyRecordsClientWithoutDialOptions(t *testing.T) {
	testutil.SkipIfShort(t)
	for _, test := range []struct {
		name    string
		engine  func(t *testing.T) harness.Engine
		secured bool
	}{
		{name: "records plain text on the embedded engine", engine: func(*testing.T) harness.Engine { return embedded.Engine{} }},
		{name: "records TLS on the embedded engine", engine: func(*testing.T) harness.Engine { return embedded.Engine{} }, secured: true},
		{name: "records TLS on the process engine", engine: func(t *testing.T) harness.Engine {
			testutil.SkipUnlessProcesses(t)
			return process.New(t, "3.5.21")
		}, secured: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			// These tests run in parallel because each waits at least ten seconds for gRPC to give up a silent connection.
			t.Parallel()
			testManagerProxy(t, test.engine(t), test.secured)
		})
	}
}

func testManagerProxy(t *testing.T, e harness.Engine, secured bool) {
	board, recorder := point.NewBoard(e.Timing().Heartbeat, nil), recorder.New(e.Timing())
	defer board.Close()
	dir := t.TempDir()
	env := harness.Env{Timing: e.Timing(), Board: board, Recorder: recorder, Dir: dir, Log: zap.NewNop()}
	var config *tls.Config
	if secured {
		var err error
		env.Certificates, err = engine.NewCertificates(dir+"/certificates", "alpha")
		require.NoError(t, err)
		config = env.Certificates.Client()
	}
	spec := harness.Spec{Name: "alpha", Members: 3, TLS: secured}
	m, err := e.Start(t.Context(), spec, env)
	require.NoError(t, err)
	defer func() { require.NoError(t, m.Close()) }()
	endpoint := m.(engine.Doors).Doors(1)
	var endpoints []string
	for _, name := range spec.Names() {
		url, err := endpoint(name)
		require.NoError(t, err)
		require.NotEqual(t, m.Endpoint(name), url)
		endpoints = append(endpoints, url)
	}
	slices.Sort(endpoints)

	c, err := clientv3.New(clientv3.Config{
		Endpoints: endpoints[:1], TLS: config, Logger: zap.NewNop(), DialKeepAliveTime: 5 * time.Second, DialKeepAliveTimeout: time.Second,
	})
	require.NoError(t, err)
	defer c.Close()
	require.NoError(t, c.Sync(t.Context()))
	require.Equal(t, endpoints, slices.Sorted(slices.Values(c.Endpoints())), "the member list names the proxies")
	events := c.Watch(t.Context(), "k", clientv3.WithCreatedNotify())
	<-events
	_, err = c.Put(t.Context(), "k", "v")
	require.NoError(t, err)
	require.Equal(t, "v", string((<-events).Events[0].Kv.Value))

	lease, err := c.Grant(t.Context(), 60)
	require.NoError(t, err)
	_, err = c.KeepAliveOnce(t.Context(), lease.ID)
	require.NoError(t, err)
	_, err = c.Revoke(t.Context(), lease.ID)
	require.NoError(t, err)
	recorder.Look(func(r *record.Record) {
		require.Len(t, r.Leases, 1)
		require.Greater(t, r.Leases[0].Renewed, r.Leases[0].At)
		require.True(t, r.Leases[0].Returned)
	})

	// The member list that etcd's JSON API returns must also name the proxies, and not the members themselves.
	web := http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
	response, err := web.Post(endpoints[0]+"/v3/cluster/member/list", "application/json", bytes.NewReader([]byte("{}")))
	require.NoError(t, err)
	text, err := io.ReadAll(response.Body)
	require.NoError(t, errors.Join(err, response.Body.Close()))
	var list struct {
		Members []struct{ ClientURLs []string }
	}
	require.NoError(t, json.Unmarshal(text, &list), string(text))
	var urls []string
	for _, one := range list.Members {
		urls = append(urls, one.ClientURLs...)
	}
	require.ElementsMatch(t, endpoints, urls)
	second := recorder.Fork()
	own, err := m.(engine.Doors).Doors(2)("m2")
	require.NoError(t, err)
	response, err = web.Post(own+"/v3/kv/range", "application/json", bytes.NewReader([]byte(`{"key":"aw=="}`)))
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	require.Equal(t, "m2", second.LastAsked("alpha"), "whose request it was is not lost in etcd's gateway")

	// When the links to the members hang, the client must notice. The proxy must not answer the client's keepalive pings itself.
	for _, name := range spec.Names() {
		for _, n := range []point.Name{point.ClientRead, point.ClientWrite} {
			_, err := board.Throw(board.Path("alpha", name, n), point.Decision{Kind: point.Hang}.Terms())
			require.NoError(t, err)
		}
	}
	require.Eventually(t, func() bool { return c.ActiveConnection().GetState().String() != "READY" }, 20*time.Second, 50*time.Millisecond)

	r := recorder.Finish()
	require.NotEmpty(t, r.Watches)
	require.Equal(t, "k", r.Watches[0].Key)
	require.NotEmpty(t, r.Connections)
	require.NotEmpty(t, r.Traffic)
}
