//go:build linux

package process_test

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/base64"
	"flag"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.uber.org/zap"
	"golang.org/x/net/http2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/encoding/gzip"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/internal/model/recorder"
	"github.com/stormwatch/stormwatch/harness/process"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

var oldEtcd = flag.Bool("old", false, "run the test that needs several versions of etcd, as make test-old-etcd does")

// server is an address at which clients reach a member. It belongs either to the harness's proxy or to etcd itself.
type server struct {
	network, address string
	tls              *tls.Config // nil if the server does not use TLS
}

func (s server) dial(ctx context.Context) (net.Conn, error) {
	return (&net.Dialer{}).DialContext(ctx, s.network, s.address)
}

// The harness's proxies in front of a member must respond exactly as etcd itself does, for each of several etcd versions.
func TestProxiedMemberMatchesEtcd(t *testing.T) {
	if !*oldEtcd {
		testutil.Unavailable(t, "this builds several versions of etcd: make test-old-etcd")
	}
	for _, v := range []string{version, "3.6.17", "3.7.3"} {
		for _, secured := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/TLS=%v", v, secured), func(t *testing.T) {
				proxied, direct := startProxiedAndDirect(t, v, secured)
				for _, r := range requests() {
					t.Run(r.name(), func(t *testing.T) {
						// Try HTTP/2 only with TLS, because etcd treats every plain-text HTTP/2 connection as gRPC.
						for _, useHTTP2 := range []bool{false, secured} {
							require.Equal(t, r.do(t, direct, useHTTP2), r.do(t, proxied, useHTTP2), "HTTP/2: %v", useHTTP2)
						}
					})
				}
				for name, call := range calls {
					t.Run(name, func(t *testing.T) { require.Equal(t, callResult(t, direct, call), callResult(t, proxied, call)) })
				}
				t.Run("the proxy treats pings on an idle connection as etcd does", func(t *testing.T) {
					state := pingResult(t, direct)
					require.Equal(t, secured, state == "open", state)
					require.Equal(t, state, pingResult(t, proxied))
				})
			})
		}
	}
}

// startProxiedAndDirect starts a cluster of one member. It returns the address of the member's proxy and the address of etcd itself.
func startProxiedAndDirect(t *testing.T, version string, secured bool) (proxied, direct server) {
	e, dir := process.New(t, version), t.TempDir()
	board := point.NewBoard(e.Timing().Heartbeat, nil)
	env := harness.Env{Timing: e.Timing(), Board: board, Recorder: recorder.New(e.Timing()), Dir: dir, Log: zap.NewNop()}
	direct = server{network: "unix", address: filepath.Join(dir, "m1.run", "etcd-client:0")}
	if secured {
		var err error
		env.Certificates, err = engine.NewCertificates(filepath.Join(dir, "certificates"), "alpha")
		require.NoError(t, err)
		direct.address = filepath.Join(dir, "m1.run", "secured:0")
		direct.tls = env.Certificates.Client().Clone()
		direct.tls.ServerName = "127.0.0.1"
		script := filepath.Join(dir, "etcd")
		require.NoError(t, os.WriteFile(script, fmt.Appendf(nil, "#!/bin/sh\n"+
			"export ETCD_LISTEN_CLIENT_URLS=$ETCD_LISTEN_CLIENT_URLS,unixs://secured:0 ETCD_CERT_FILE=%s ETCD_KEY_FILE=%s\nexec %s\n",
			env.Certificates.Files().Certificate, env.Certificates.Files().Key, e.Binary), 0o700))
		e.Binary = script
	}
	m, err := e.Start(t.Context(), harness.Spec{Name: "alpha", Members: 1, TLS: secured}, env)
	require.NoError(t, err)
	t.Cleanup(func() {
		require.NoError(t, m.Close())
		board.Close()
	})
	_, address, _ := strings.Cut(m.Endpoint("m1"), "://")
	return server{network: "tcp", address: address, tls: direct.tls}, direct
}

// request is an HTTP request that is sent both to etcd and to its proxy.
type request struct {
	method, path, body string
	header             http.Header
	stream             bool // only the first message of the answer is read
}

func (r request) name() string { return r.method + " " + r.path + " " + r.body[:min(len(r.body), 60)] }

func requests() (all []request) {
	in := func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
	post := func(path, body string) { all = append(all, request{method: "POST", path: path, body: body}) }
	post("/v3/kv/put", `{"key":"`+in("k")+`","value":"`+in("v")+`"}`)
	post("/v3/kv/range", `{"key":"`+in("k")+`"}`)
	post("/v3/kv/range", `{}`)
	post("/v3/kv/range", `{"key":"`+in("k")+`","revision":"1000000"}`)
	post("/v3/kv/range", `{"key":"`+in("k")+`","no_such_field":1}`)
	post("/v3/kv/range", `{"key":"%"}`)
	post("/v3/kv/range", `{"key":`)
	post("/v3/kv/range", ``)
	post("/v3/kv/txn", `{"compare":[{"key":"`+in("k")+`","result":"EQUAL","target":"VALUE","value":"`+in("v")+`"}],`+
		`"success":[{"request_range":{"key":"`+in("k")+`"}}]}`)
	post("/v3/kv/compaction", `{"revision":"1000000"}`)
	post("/v3beta/kv/range", `{"key":"`+in("k")+`"}`)
	post("/v3/no/such/thing", `{}`)
	post("/v3/lease/revoke", `{"ID":"7"}`)
	post("/v3/kv/lease/revoke", `{"ID":"7"}`)
	post("/v3/lease/timetolive", `{"ID":"7"}`)
	post("/v3/lease/keepalive", `{"ID":"7"}`)
	post("/v3/auth/authenticate", `{"name":"nobody","password":"x"}`)
	post("/v3/auth/enable", `{}`)
	post("/v3/auth/user/get", `{"name":"nobody"}`)
	post("/v3/cluster/member/list", `{}`)
	post("/v3/cluster/member/remove", `{"ID":"7"}`)
	post("/v3/maintenance/status", `{}`)
	post("/v3/maintenance/alarm", `{}`)
	post("/v3/election/leader", `{"name":"`+in("nobody")+`"}`)
	post("/v3/kv/put", `{"key":"`+in("large")+`","value":"`+in(strings.Repeat("v", 3<<20))+`"}`)
	for _, key := range []string{"l1", "l2", "l3", "l4"} {
		post("/v3/kv/put", `{"key":"`+in(key)+`","value":"`+in(strings.Repeat("v", 5<<18))+`"}`)
	}
	// The response to this read exceeds gRPC's default message limit of 4 MiB.
	post("/v3/kv/range", `{"key":"`+in("l")+`","range_end":"`+in("m")+`"}`)
	return append(
		all,
		request{method: "POST", path: "/v3/watch", body: `{"create_request":{"key":"` + in("k") + `","start_revision":"2"}}`, stream: true},
		request{method: "POST", path: "/v3/watch", body: `{"create_request":{"key":"` + in("k") + `"}}`, stream: true},
		request{method: "GET", path: "/v3/kv/range"},
		request{method: "OPTIONS", path: "/v3/kv/range", header: http.Header{"Origin": {"http://somewhere"}}},
		request{method: "GET", path: "/version"},
		request{method: "HEAD", path: "/version"},
		request{method: "PUT", path: "/version", body: "3"},
		request{method: "GET", path: "//version?a=b;c"},
		request{method: "GET", path: "/health"},
		request{method: "GET", path: "/health?serializable=true"},
		request{method: "GET", path: "/metrics"},
		request{method: "GET", path: "/metrics", header: http.Header{"Accept-Encoding": {"gzip"}}},
		request{method: "GET", path: "/v2/keys/"},
		request{method: "GET", path: "/"},
	)
}

// volatileFields matches what differs between two responses of etcd to the same request.
var volatileFields = regexp.MustCompile(`("(revision|mod_revision|version|raft_term|raftIndex|raftAppliedIndex|dbSize|dbSizeInUse)":)"\d+"`)

// do sends the request to s, and returns the status, headers and body of the response, without the parts that vary between calls.
func (r request) do(t *testing.T, s server, useHTTP2 bool) string {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	transport := &http.Transport{
		DialContext:     func(ctx context.Context, _, _ string) (net.Conn, error) { return s.dial(ctx) },
		TLSClientConfig: s.tls.Clone(), ForceAttemptHTTP2: useHTTP2, DisableCompression: true,
	}
	defer transport.CloseIdleConnections()
	scheme := "http"
	if s.tls != nil {
		scheme = "https"
	}
	req, err := http.NewRequestWithContext(ctx, r.method, scheme+"://127.0.0.1"+r.path, strings.NewReader(r.body))
	require.NoError(t, err)
	maps.Copy(req.Header, r.header)
	resp, err := transport.RoundTrip(req)
	require.NoError(t, err, s.network)
	defer resp.Body.Close()
	var text []byte
	if r.stream {
		text, err = bufio.NewReader(resp.Body).ReadBytes('\n')
	} else {
		text, err = io.ReadAll(resp.Body)
	}
	require.NoError(t, err)
	maps.DeleteFunc(resp.Header, func(name string, _ []string) bool {
		// Ignore the Grpc-Metadata headers with TLS. etcd's JSON gateway copies them from its internal gRPC call.
		return name == "Date" || s.tls != nil && strings.HasPrefix(name, "Grpc-Metadata-")
	})
	if r.path == "/metrics" {
		resp.Header.Del("Content-Length")
		text, _, _ = bytes.Cut(text, []byte("\n"))
		if resp.Header.Get("Content-Encoding") != "" {
			text = nil
		}
	}
	var header bytes.Buffer
	require.NoError(t, resp.Header.Write(&header))
	text = volatileFields.ReplaceAll(text, []byte(`$1"…"`))
	return fmt.Sprintf("%s %s %v\n%s\n%s", resp.Proto, resp.Status, resp.TransferEncoding, &header, text)
}

// calls are the gRPC calls that are sent both to etcd and to its proxy.
var calls = map[string]func(context.Context, *grpc.ClientConn, ...grpc.CallOption) error{
	"the proxy answers a read without a key as etcd does": func(ctx context.Context, c *grpc.ClientConn, o ...grpc.CallOption) error {
		_, err := pb.NewKVClient(c).Range(ctx, &pb.RangeRequest{}, o...)
		return err
	},
	"the proxy answers a gzip-compressed read as etcd does": func(ctx context.Context, c *grpc.ClientConn, o ...grpc.CallOption) error {
		_, err := pb.NewKVClient(c).Range(ctx, &pb.RangeRequest{Key: []byte("k")}, append(o, grpc.UseCompressor(gzip.Name))...)
		return err
	},
	"the proxy answers an oversized put as etcd does": func(ctx context.Context, c *grpc.ClientConn, o ...grpc.CallOption) error {
		_, err := pb.NewKVClient(c).Put(ctx, &pb.PutRequest{Key: []byte("k"), Value: make([]byte, 3<<20)}, o...)
		return err
	},
	"the proxy answers a read of more than 4 MiB as etcd does": func(ctx context.Context, c *grpc.ClientConn, o ...grpc.CallOption) error {
		_, err := pb.NewKVClient(c).Range(ctx, &pb.RangeRequest{Key: []byte("l"), RangeEnd: []byte("m")}, o...)
		return err
	},
	"the proxy rejects an unknown service like etcd": func(ctx context.Context, c *grpc.ClientConn, o ...grpc.CallOption) error {
		return c.Invoke(ctx, "/no.such/Thing", &pb.RangeRequest{}, &pb.RangeResponse{}, o...)
	},
	"the proxy rejects an unknown method like etcd": func(ctx context.Context, c *grpc.ClientConn, o ...grpc.CallOption) error {
		return c.Invoke(ctx, "/etcdserverpb.KV/Thing", &pb.RangeRequest{}, &pb.RangeResponse{}, o...)
	},
	"the proxy treats an invalid token like etcd": func(ctx context.Context, c *grpc.ClientConn, o ...grpc.CallOption) error {
		_, err := pb.NewKVClient(c).Range(metadata.AppendToOutgoingContext(ctx, "token", "x"), &pb.RangeRequest{Key: []byte("k")}, o...)
		return err
	},
}

// callResult makes a gRPC call to s, and returns the status, header and trailer of the response as text.
func callResult(t *testing.T, s server, call func(context.Context, *grpc.ClientConn, ...grpc.CallOption) error) string {
	secured := insecure.NewCredentials()
	if s.tls != nil {
		secured = credentials.NewTLS(s.tls)
	}
	c, err := grpc.NewClient("passthrough:///127.0.0.1", grpc.WithTransportCredentials(secured),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return s.dial(ctx) }))
	require.NoError(t, err)
	defer c.Close()
	var header, trailer metadata.MD
	err = call(t.Context(), c, grpc.Header(&header), grpc.Trailer(&trailer))
	maps.DeleteFunc(header, func(name string, _ []string) bool {
		// With TLS, etcd adds a date and CORS headers. Ignore them, because only browsers read them.
		return name == "date" || strings.HasPrefix(name, "access-control-")
	})
	return fmt.Sprint(status.Convert(err).Proto(), header, trailer)
}

// pingResult sends four HTTP/2 pings on a connection without streams, and returns whether the server closes the connection. A gRPC server
// normally does, because it treats that many pings as abuse.
func pingResult(t *testing.T, s server) string {
	c, err := s.dial(t.Context())
	require.NoError(t, err)
	defer c.Close()
	if s.tls != nil {
		config := s.tls.Clone()
		config.NextProtos = []string{"h2"}
		c = tls.Client(c, config)
	}
	_, err = c.Write([]byte(http2.ClientPreface))
	require.NoError(t, err)
	frames := http2.NewFramer(c, c)
	next := func(is func(http2.Frame) bool) http2.Frame {
		for {
			f, err := frames.ReadFrame()
			require.NoError(t, err)
			if is(f) {
				return f
			}
		}
	}
	require.NoError(t, frames.WriteSettings())
	for range 4 {
		require.NoError(t, frames.WritePing(false, [8]byte{}))
		next(func(f http2.Frame) bool { return f.Header().Type == http2.FramePing })
	}
	// Send a SETTINGS frame to find out whether the connection is still open. etcd acknowledges the frame only if it is.
	_ = frames.WriteSettings()
	last := next(func(f http2.Frame) bool {
		return f.Header().Type == http2.FrameGoAway || f.Header().Type == http2.FrameSettings
	})
	if goAway, closed := last.(*http2.GoAwayFrame); closed {
		return fmt.Sprintf("closed: %v, %s", goAway.ErrCode, goAway.DebugData())
	}
	return "open"
}
