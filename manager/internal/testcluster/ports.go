package testcluster

import (
	"fmt"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

// FreeHosts tries ports below the ephemeral range, so that the kernel cannot give one to a connection before the server starts.
const firstPort, ports = 20000, 12000

// nextPort counts up, so that parallel tests never try the same port. It starts at random to avoid other test processes.
var nextPort = func() *atomic.Int64 {
	var n atomic.Int64
	n.Store(rand.Int64N(ports))
	return &n
}()

// FreeHosts returns n unused loopback addresses.
func FreeHosts(t testing.TB, n int) []string {
	t.Helper()
	var hosts []string
	for range ports {
		host := fmt.Sprintf("127.0.0.1:%d", firstPort+nextPort.Add(1)%ports)
		l, err := net.Listen("tcp", host)
		if err != nil {
			continue // in use
		}
		require.NoError(t, l.Close())
		if hosts = append(hosts, host); len(hosts) == n {
			return hosts
		}
	}
	require.Fail(t, "no free ports on loopback")
	return nil
}
