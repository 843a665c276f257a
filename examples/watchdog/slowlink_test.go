package watchdog

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
)

// bytesPerSecond is the bandwidth of the slow link. No scenario limits the bandwidth, so these tests do that themselves.
const bytesPerSecond = 20_000

func TestLargeValueArrivesOnSlowLink(t *testing.T) {
	const size = 7 * bytesPerSecond
	plain := transferValue(t, "plain", runPlain, size)
	watchdog := transferValue(t, "watchdog", runWatchdog, size)
	require.True(t, plain.arrived)
	require.True(t, watchdog.arrived)
	require.InEpsilon(t, plain.bytes, watchdog.bytes, 0.1)
}

func TestSlowerValueNeedsLongerIdleTimeout(t *testing.T) {
	const size = 14 * bytesPerSecond
	require.False(t, transferValue(t, "plain", runPlain, size).arrived)
	require.False(t, transferValue(t, "watchdog", runWatchdog, size).arrived)

	runPatient := func(f *Follower, ctx context.Context) error { return plainLoop{f, 2 * idleTimeout}.Run(ctx) }
	require.True(t, transferValue(t, "plain with twice the idle timeout", runPatient, size).arrived)
}

type transfer struct {
	arrived bool
	bytes   int64 // all that the client has received
}

// transferValue writes a value of the given size, and waits up to a minute for a loop to receive it over a slow link.
func transferValue(t *testing.T, name string, run loop, size int) (result transfer) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		link := &slowLink{TransportCredentials: insecure.NewCredentials()}
		config := etcd.Config()
		config.DialOptions = append(config.DialOptions, grpc.WithTransportCredentials(link))
		hasKey, stop := start(t, config, run)
		defer stop()
		time.Sleep(time.Second)
		etcd.Put("/other", "value") // etcd answers progress requests only once it has reached the watch's start revision
		time.Sleep(progressInterval)

		written := time.Now()
		etcd.Put(prefix+"large", strings.Repeat("x", size))
		for !hasKey.Load() && time.Since(written) < time.Minute {
			time.Sleep(100 * time.Millisecond)
		}
		result = transfer{arrived: hasKey.Load(), bytes: link.bytes.Load()}
		t.Logf("%s: %+v after %v", name, result, time.Since(written).Round(time.Second/10))
	})
	return result
}

// slowLink limits the rate at which each connection receives. It poses as transport credentials, because those can wrap a connection
// without replacing the dialer of the simulated network.
type slowLink struct {
	credentials.TransportCredentials
	bytes atomic.Int64
}

func (l *slowLink) Clone() credentials.TransportCredentials { return l }

func (l *slowLink) ClientHandshake(ctx context.Context, authority string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return l.TransportCredentials.ClientHandshake(ctx, authority, slowConn{conn, l})
}

type slowConn struct {
	net.Conn
	link *slowLink
}

func (c slowConn) Read(p []byte) (int, error) {
	const packetSize = 1400
	n, err := c.Conn.Read(p[:min(len(p), packetSize)])
	c.link.bytes.Add(int64(n))
	time.Sleep(time.Duration(n) * time.Second / bytesPerSecond)
	return n, err
}
