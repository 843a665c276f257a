package apiserver

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
)

// proxied holds a Proxy in front of a test's HTTP handler, and an HTTP client that connects to the proxy.
type proxied struct {
	*Proxy
	t      *testing.T
	origin *httptest.Server
	client *http.Client
}

func newProxied(t *testing.T, http2 bool, handler http.HandlerFunc) proxied {
	origin := httptest.NewUnstartedServer(handler)
	origin.EnableHTTP2, origin.TLS = true, &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	origin.StartTLS()
	t.Cleanup(origin.Close)
	p, err := startProxy(origin.Listener.Addr().String())
	require.NoError(t, err)
	t.Cleanup(p.close)
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: http2}
	return proxied{p, t, origin, &http.Client{Transport: transport}}
}

// send sends a request through the proxy. headers alternates between the names and the values of HTTP headers.
func (p proxied) send(method, path, body string, headers ...string) *http.Response {
	r, err := http.NewRequestWithContext(p.t.Context(), method, "https://"+p.address+path, strings.NewReader(body))
	require.NoError(p.t, err)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	response, err := p.client.Do(r)
	require.NoError(p.t, err)
	p.t.Cleanup(func() { _ = response.Body.Close() })
	return response
}

func (p proxied) text(method, path, body string, headers ...string) string {
	response := p.send(method, path, body, headers...)
	data, err := io.ReadAll(response.Body)
	require.NoError(p.t, err)
	return fmt.Sprintf("%d %s", response.StatusCode, data)
}

func inBothVersions(t *testing.T, test func(t *testing.T, http2 bool)) {
	t.Run("over HTTP1", func(t *testing.T) { test(t, false) })
	t.Run("over HTTP2", func(t *testing.T) { test(t, true) })
}

const podsPath = "/api/v1/namespaces/ns/pods"

func TestTrapsRefuseWritesAndLoseResponses(t *testing.T) {
	inBothVersions(t, func(t *testing.T, http2 bool) {
		var applied atomic.Int32
		p := newProxied(t, http2, func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			if string(body) == "outdated" {
				w.WriteHeader(http.StatusConflict)
				return
			}
			applied.Add(1)
			fmt.Fprintf(w, "%t %s %s", r.ProtoMajor == 2, r.Header.Get("Authorization"), body)
		})
		passed := fmt.Sprintf("200 %t token pod", http2)
		const status = `500 {"kind":"Status","apiVersion":"v1","metadata":{},"status":"Failure","message":"%s","code":500}` + "\n"

		remove := p.SetTrap(Trap{Before: func(r Request) bool { return string(r.Body) == "pod" }})
		require.Equal(t, fmt.Sprintf(status, "etcdserver: too many requests"), p.text("POST", podsPath, "pod"))
		require.Equal(t, "500 k8s\x00\n\f\n\x02v1\x12\x06Status\x12/\n\x00\x12\aFailure\x1a\x1detcdserver: too many requests"+
			"\"\x000\xf4\x03\x1a\x00\"\x00", p.text("POST", podsPath, "pod", "Accept", protobufType+",application/json"))
		require.Zero(t, applied.Load())
		require.Equal(t, passed, p.text("POST", podsPath+"?dryRun=All", "pod", "Authorization", "token"))
		remove()

		remove = p.SetTrap(Trap{After: func(Request) bool { return true }})
		require.Equal(t, "409 ", p.text("PUT", podsPath+"/a", "outdated"))
		require.Equal(t, fmt.Sprintf(status, lostMessage), p.text("POST", podsPath, "pod"))
		require.EqualValues(t, 2, applied.Load())
		remove()
		require.Equal(t, passed, p.text("POST", podsPath, "pod", "Authorization", "token"))
	})
}

func TestLagDelaysOnlyWatchesOfItsResource(t *testing.T) {
	inBothVersions(t, func(t *testing.T, http2 bool) {
		events := map[string]chan string{podsPath: make(chan string), "/api/v1/secrets": make(chan string)}
		p := newProxied(t, http2, func(w http.ResponseWriter, r *http.Request) {
			for r.URL.Query().Has("watch") {
				w.(http.Flusher).Flush()
				select {
				case event := <-events[r.URL.Path]:
					fmt.Fprintln(w, event)
				case <-r.Context().Done():
					return
				}
			}
		})
		pods := bufio.NewScanner(p.send("GET", podsPath+"?watch=True", "").Body)
		secrets := bufio.NewScanner(p.send("GET", "/api/v1/secrets?watch=1", "").Body)
		next := func(watch *bufio.Scanner) string { watch.Scan(); return watch.Text() }

		const delay, protobuf = 200 * time.Millisecond, "\x00\x00\x00\x05k8s\x00\xff"
		_, removeOther := p.DelayWatches("nodes", time.Hour)
		defer removeOther()
		hit, remove := p.DelayWatches("pods", delay)
		events["/api/v1/secrets"] <- "secret"
		require.Equal(t, "secret", next(secrets))
		require.Equal(t, "200 ", p.text("GET", podsPath, ""))
		select {
		case <-hit:
			require.Fail(t, "no event of a Pod has come yet")
		default:
		}

		sent := time.Now()
		events[podsPath] <- protobuf
		<-hit
		remove()
		events[podsPath] <- `{"type":"ADDED"}`
		require.Equal(t, protobuf, next(pods), "a later event does not overtake it")
		require.GreaterOrEqual(t, time.Since(sent), delay)
		require.Equal(t, `{"type":"ADDED"}`, next(pods))
	})
}

func TestWatchOverWebSocketWorksBothWays(t *testing.T) {
	p := newProxied(t, false, func(w http.ResponseWriter, _ *http.Request) {
		conn, in, _ := w.(http.Hijacker).Hijack()
		defer conn.Close()
		fmt.Fprint(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
		line, _ := in.ReadString('\n')
		fmt.Fprint(conn, line)
	})
	hit, _ := p.DelayWatches("pods", time.Millisecond)
	socket := p.send("GET", podsPath+"?watch=true", "", "Connection", "Upgrade", "Upgrade", "websocket").Body.(io.ReadWriter)
	fmt.Fprintln(socket, "ping")
	line, err := bufio.NewReader(socket).ReadString('\n')
	require.NoError(t, err)
	require.Equal(t, "ping\n", line)
	<-hit
}

func TestDeadServerBreaksTheConnection(t *testing.T) {
	inBothVersions(t, func(t *testing.T, http2 bool) {
		p := newProxied(t, http2, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
		_, err := p.client.Get("https://" + p.address + podsPath)
		require.Error(t, err)
	})
}

func TestRequestsAreReadAsByTheServer(t *testing.T) {
	for line, want := range map[string]string{
		"POST /api/v1/namespaces/ns/pods":                           "create pods ns write",
		"PUT /apis/example.com/v1/namespaces/ns/stores/a/status":    "update stores/status ns/a write",
		"DELETE /apis/rbac.authorization.k8s.io/v1/clusterroles/a":  "delete clusterroles a write",
		"PUT /api/v1/namespaces/ns/finalize":                        "update namespaces/finalize ns/ns write",
		"PUT /apis/coordination.k8s.io/v1/namespaces/ns/leases/one": "update leases ns/one",
		"GET /api/v1/watch/namespaces/ns/pods":                      "pods ns watch",
		"GET /api/v1/pods?watch=false":                              "pods",
		"GET /apis/example.com/v1":                                  "",
	} {
		method, path, _ := strings.Cut(line, " ")
		r := parseRequest(httptest.NewRequest(method, path, nil))
		class := map[bool]string{r.isWrite: "write"}[true] + map[bool]string{r.isWatch: "watch"}[true]
		require.Equal(t, strings.Fields(want), strings.Fields(fmt.Sprintln(r.Verb, r.Resource, r.Name, class)), line)
	}
}

func TestDeleteHitsOnlyTheSameObjectWithOneOwner(t *testing.T) {
	deleted := make(chan string, 3)
	p := newProxied(t, false, func(w http.ResponseWriter, r *http.Request) {
		switch body, _ := io.ReadAll(r.Body); {
		case r.Method == http.MethodDelete:
			deleted <- r.URL.Path + " " + string(body)
		case r.URL.Path == podsPath+"/shared":
			fmt.Fprint(w, `{"metadata":{"uid":"1","ownerReferences":[{},{}]}}`)
		default:
			fmt.Fprint(w, `{"metadata":{"uid":"1"}}`)
		}
	})
	p.text("GET", podsPath, "")
	s := &Server{Proxy: p.Proxy, url: p.origin.URL, client: p.client}
	require.ErrorIs(t, s.Delete(t.Context(), audit.Write{Resource: "pods", Name: "ns/a", UID: "0"}), ErrGone)
	require.NoError(t, s.Delete(t.Context(), audit.Write{Resource: "pods", Name: "ns/shared", UID: "1"}))
	require.NoError(t, s.Delete(t.Context(), audit.Write{Resource: "pods", Name: "ns/a", UID: "1"}))
	require.Equal(t, podsPath+`/a {"propagationPolicy":"Background","preconditions":{"uid":"1"}}`, <-deleted)
}

func TestServerSideApplyArrivesAsJSON(t *testing.T) {
	inBothVersions(t, func(t *testing.T, http2 bool) {
		p := newProxied(t, http2, func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			_, _ = w.Write(body)
		})
		patch := func(contentType, body string) string {
			return p.text("PATCH", podsPath+"/a", body, "Content-Type", contentType)
		}
		const apply = "application/apply-patch+yaml"
		require.Equal(t, `200 {"spec":{"priority":1}}`, patch(apply, "spec:\n  priority: 1\n"))
		require.Equal(t, `200 {"b": 1.0, "a": 2}`, patch(apply, `{"b": 1.0, "a": 2}`), "JSON stays as it is")
		require.Equal(t, "200 a: [", patch(apply, "a: ["), "the server rejects invalid YAML itself")
		require.Equal(t, "200 a: x\na: z", patch(apply, "a: x\na: z"), "the server decides about a duplicate key")
		require.Equal(t, "200 a: b", patch("application/merge-patch+json", "a: b"))
	})
}
