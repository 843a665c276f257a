package failover_test

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/manager/failover"
)

// longInterval is the probe interval that suits a large number of clients. It is also the length of one iteration of BenchmarkIdleLoad.
const longInterval = 10 * time.Second

// BenchmarkIdleLoad reports the total load on a cluster of three members from idle clients, each of which has one watch without events.
func BenchmarkIdleLoad(b *testing.B) {
	config := startBareCluster(b)
	var traffic atomic.Int64
	config.DialOptions = []grpc.DialOption{countBytes(&traffic)}

	for _, kind := range []struct {
		name     string
		config   clientv3.Config
		interval time.Duration
	}{
		{"plain", config, 0},
		{"protected", failover.Protect(config), time.Second},
		{"protected-10s", failover.Protect(config, longInterval), longInterval},
	} {
		for _, clients := range []int{1, 100} {
			b.Run(fmt.Sprintf("%s/clients=%d", kind.name, clients), func(b *testing.B) {
				startIdleClients(b, kind.config, clients, kind.interval)
				measureLoad(b, config.Endpoints, &traffic)
			})
		}
	}
}

// startIdleClients starts clients that each open one watch. It spreads their starts over one probe interval, as in production. If all
// clients probed at the same instant, etcd would batch the probes, and the measured load would be too low.
func startIdleClients(b *testing.B, config clientv3.Config, clients int, interval time.Duration) {
	for range clients {
		created := <-connect(b, config).Watch(b.Context(), key, clientv3.WithCreatedNotify())
		require.True(b, created.Created)
		time.Sleep(interval / time.Duration(clients))
	}
}

func measureLoad(b *testing.B, endpoints []string, traffic *atomic.Int64) {
	before := sumMetrics(b, endpoints)
	traffic.Store(0)
	for b.Loop() {
		time.Sleep(longInterval)
	}
	clientBytes := traffic.Load()
	after := sumMetrics(b, endpoints)

	seconds := b.Elapsed().Seconds()
	rate := func(metric string) float64 {
		require.Contains(b, after, metric)
		return (after[metric] - before[metric]) / seconds
	}
	b.ReportMetric(0, "ns/op")
	// This metric counts both unary calls and the progress requests on open watch streams.
	b.ReportMetric(rate("grpc_server_msg_received_total"), "requests/s")
	b.ReportMetric(100*rate("process_cpu_seconds_total"), "%core")
	b.ReportMetric(rate("etcd_network_peer_sent_bytes_total")/1000, "peer-kB/s")
	b.ReportMetric(float64(clientBytes)/seconds/1000, "client-kB/s")
}

// countBytes adds the bytes that a client sends and receives to total.
func countBytes(total *atomic.Int64) grpc.DialOption {
	return grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err != nil {
			return nil, err
		}
		return countingConn{Conn: conn, total: total}, nil
	})
}

type countingConn struct {
	net.Conn
	total *atomic.Int64
}

func (c countingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.total.Add(int64(n))
	return n, err
}

func (c countingConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.total.Add(int64(n))
	return n, err
}
