package settings_test

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// The clients that check their watch must cost a healthy cluster only reads of single keys. Writes outside their prefix raise the cluster's
// revision without sending them an event, which they must not mistake for a stale watch.
func TestCheckedClientsReadTheirPrefixOnce(t *testing.T) {
	testutil.Long(t)
	for name, command := range map[string][]string{
		"checked.py": {"python3", "../programs/checked.py"},
		"client.py":  {"python3", "../lab/python/client.py", "--port", "0", "--check"},
		"client.mjs": {"node", "../lab/node/client.mjs", "--port", "0", "--check"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testutil.NeedTool(t, command[0])
			inCluster(t, embedded.Engine{}, bound.Outside(), "busy", func(f *fixture) {
				etcd := must(clientv3.New(f.target.Config()))
				defer etcd.Close()
				var reads readCounter
				var endpoints []string
				for _, endpoint := range f.target.Endpoints {
					proxy := httptest.NewServer(reads.proxyTo(endpoint))
					defer proxy.Close()
					endpoints = append(endpoints, proxy.URL)
				}

				ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
				defer cancel()
				client := exec.CommandContext(ctx, command[0], append(command[1:], "alpha="+strings.Join(endpoints, ","))...)
				client.Stderr = os.Stderr
				require.NoError(f, client.Start())
				defer func() { cancel(); _ = client.Wait() }() // The client never exits by itself.

				const readsOfFourChecks = 8
				for reads.ofKey.Load() < readsOfFourChecks && reads.ofPrefix.Load() <= 1 {
					must(etcd.Put(ctx, "/other", "busy"))
					time.Sleep(20 * time.Millisecond) // limits the rate of writes
				}
				require.EqualValues(f, 1, reads.ofPrefix.Load())
			})
		})
	}
}

// readCounter counts the reads that a client sends to etcd's JSON API.
type readCounter struct{ ofKey, ofPrefix atomic.Int32 }

// proxyTo returns a handler that forwards each request to a member, and counts the reads.
func (c *readCounter) proxyTo(endpoint string) http.Handler {
	proxy := httputil.NewSingleHostReverseProxy(must(url.Parse(endpoint)))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // the member rejects an incomplete body
		r.Body = io.NopCloser(bytes.NewReader(body))
		switch {
		case r.URL.Path != "/v3/kv/range":
		case bytes.Contains(body, []byte("range_end")):
			c.ofPrefix.Add(1)
		default:
			c.ofKey.Add(1)
		}
		proxy.ServeHTTP(w, r)
	})
}
