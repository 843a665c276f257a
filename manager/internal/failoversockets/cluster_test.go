package failover_test

import (
	"bufio"
	"cmp"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/version"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/harness/process"
	"github.com/stormwatch/stormwatch/internal/plainetcd"
)

// etcdBinary returns the path of the etcd binary whose version the -etcd flag selects. The binary is built when a version is first used.
func etcdBinary(t testing.TB) string {
	return process.New(t, cmp.Or(*etcdVersion, version.Version)).Binary
}

// startBareCluster starts three etcd processes, and returns a client config for them. It does not use etcdtest, whose proxies and recording
// of requests would distort a benchmark.
func startBareCluster(b *testing.B) clientv3.Config {
	config := clientv3.Config{Logger: zap.NewNop()}
	for _, m := range plainetcd.Start(b, plainetcd.Options{Binary: etcdBinary(b)}) {
		config.Endpoints = append(config.Endpoints, m.Endpoint)
	}

	client := connect(b, config)
	_, err := client.Put(bounded(b), key, "value")
	require.NoError(b, err)
	require.NoError(b, client.Close())
	return config
}

// sumMetrics scrapes the etcd members at endpoints, and returns each metric by name, summed over all members and label values.
func sumMetrics(t testing.TB, endpoints []string) map[string]float64 {
	sums := make(map[string]float64)
	for _, endpoint := range endpoints {
		response, err := http.Get("http://" + endpoint + "/metrics")
		require.NoError(t, err)

		lines := bufio.NewScanner(response.Body)
		for lines.Scan() {
			fields := strings.Fields(lines.Text())
			if len(fields) == 0 || fields[0] == "#" {
				continue
			}
			name, _, _ := strings.Cut(fields[0], "{")
			value, err := strconv.ParseFloat(fields[len(fields)-1], 64)
			require.NoError(t, err)
			sums[name] += value
		}
		require.NoError(t, lines.Err())
		require.NoError(t, response.Body.Close())
	}
	return sums
}
