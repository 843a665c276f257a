package proxy_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/proxy"
	"github.com/stormwatch/stormwatch/internal/proc"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestJSONChunksAreThoseOfEtcd(t *testing.T) {
	testutil.SkipIfShort(t)
	etcd := startEtcd(t)
	address := etcd.Clients[0].Addr().String()

	for name, size := range map[string]int{
		"the proxy keeps the chunk sizes of watch events with 1 byte": 1,
		"the proxy keeps the chunk sizes of watch events with 3 kB":   3_000,
		"the proxy keeps the chunk sizes of watch events with 50 kB":  50_000,
	} {
		t.Run(name, func(t *testing.T) {
			const writes = 5
			const watch = `{"create_request": {"key": "aw=="}}`
			front, created, resume := startHeldProxy(t, address)
			direct := chunkedBody(t, post(t, address, "/v3/watch", watch))
			held := post(t, front, "/v3/watch", watch)
			<-created

			for range writes {
				_, err := etcd.Server.Put(t.Context(), &pb.PutRequest{Key: []byte("k"), Value: make([]byte, size)})
				require.NoError(t, err)
			}
			want := chunkSizes(t, direct, 1+writes)
			resume()

			require.Equal(t, want, chunkSizes(t, chunkedBody(t, held), 1+writes))
		})
	}

	t.Run("the proxy keeps the chunk sizes of a read of 50 kB", func(t *testing.T) {
		_, err := etcd.Server.Put(t.Context(), &pb.PutRequest{Key: []byte("k"), Value: make([]byte, 50_000)})
		require.NoError(t, err)
		front, _, resume := startHeldProxy(t, address)
		resume()

		read := func(from string) []int {
			response := post(t, from, "/v3/kv/range", `{"key": "aw=="}`)
			return chunkSizes(t, chunkedBody(t, response), 1)
		}
		require.Equal(t, read(address), read(front))
	})
}

// startEtcd starts a plain etcd member, without any of the harness's failpoints or proxies.
func startEtcd(t *testing.T) *embed.Etcd {
	// etcd's JSON gateway dials the configured client port, so that port must be a real one and not 0.
	ports, err := proc.FreePorts(1)
	require.NoError(t, err)

	config := embed.NewConfig()
	config.Dir = t.TempDir()
	config.ListenClientUrls = []url.URL{{Scheme: "http", Host: fmt.Sprint("127.0.0.1:", ports[0])}}
	config.ListenPeerUrls = nil
	config.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.NewNop())

	etcd, err := embed.StartEtcd(config)
	require.NoError(t, err)
	t.Cleanup(etcd.Close)
	<-etcd.Server.ReadyNotify()

	return etcd
}

// startHeldProxy starts a proxy for one request. The proxy reads the body of etcd's response only after resume is called, so that several
// messages are waiting by then. answered is closed when the response's header has arrived.
func startHeldProxy(t *testing.T, etcd string) (address string, answered <-chan struct{}, resume func()) {
	held, resume := context.WithCancel(t.Context())
	hasHeader := make(chan struct{})
	front, err := proxy.NewServer(proxy.ServerOptions{
		Dial: func(ctx context.Context, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", etcd)
		},
		RoundTrip: func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
			response, err := next.RoundTrip(r)
			close(hasHeader)
			<-held.Done()
			return response, err
		},
	})
	require.NoError(t, err)
	t.Cleanup(front.Close)

	return front.Address(), hasHeader, resume
}

// post sends a request on a plain connection, since the client of package http hides the chunks.
func post(t *testing.T, address, path, body string) net.Conn {
	conn, err := net.Dial("tcp", address)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	require.NoError(t, conn.SetDeadline(time.Now().Add(time.Minute)))

	_, err = fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: etcd\r\nContent-Length: %d\r\n\r\n%s", path, len(body), body)
	require.NoError(t, err)

	return conn
}

// chunkedBody reads the header of a response, and returns the undecoded rest.
func chunkedBody(t *testing.T, conn net.Conn) *bufio.Reader {
	rest := bufio.NewReader(conn)
	response, err := http.ReadResponse(rest, nil)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, response.StatusCode)
	require.Equal(t, []string{"chunked"}, response.TransferEncoding)

	return rest
}

// chunkSizes reads the given number of lines from a chunked HTTP body, or fewer if the body ends, and returns the sizes of the chunks.
func chunkSizes(t *testing.T, body *bufio.Reader, lines int) (sizes []int) {
	for lines > 0 {
		var size int
		_, err := fmt.Fscanf(body, "%x\n", &size)
		require.NoError(t, err)
		if size == 0 {
			break
		}

		chunk := make([]byte, size+len("\r\n"))
		_, err = io.ReadFull(body, chunk)
		require.NoError(t, err)
		sizes = append(sizes, size)
		lines -= strings.Count(string(chunk[:size]), "\n")
	}

	return sizes
}
