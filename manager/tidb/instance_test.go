package tidb_test

import (
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
	"github.com/stormwatch/stormwatch/manager/tidb"
)

func TestRegistrationMatchesTiProxyFormat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 1)
		cfg := manager.Config{Prefixes: []string{"/topology/tidb/"}}
		var err error
		cfg.Registration, err = tidb.ProxyInstance{
			Address: "10.0.0.1:6000", Version: "v1", StatusPort: "3080",
			StartTimestamp: 5,
		}.Registration()
		require.NoError(t, err)
		m, err := manager.New(cfg)
		require.NoError(t, err)
		target := manager.Target{Cluster: "alpha", Endpoints: alpha.Endpoints(), DialOptions: alpha.DialOptions()}
		require.NoError(t, m.Apply(t.Context(), []manager.Target{target}))
		time.Sleep(time.Minute)
		written, ok := alpha.Key("/topology/tiproxy/10.0.0.1:6000/info")
		require.True(t, ok)
		var info map[string]any
		require.NoError(t, json.Unmarshal([]byte(written), &info))
		require.Equal(t, map[string]any{
			"version": "v1", "git_hash": "", "ip": "10.0.0.1", "port": "6000",
			"status_port": "3080", "deploy_path": "", "start_timestamp": 5.0,
		}, info)
		_, ok = alpha.Key("/topology/tiproxy/10.0.0.1:6000/ttl")
		require.True(t, ok)
		require.NoError(t, m.Close())
		require.Zero(t, alpha.Leases())
	})
}

func TestRegistrationValidationAndDefaults(t *testing.T) {
	r, err := tidb.ProxyInstance{}.Registration()
	require.NoError(t, err)
	require.Empty(t, r)
	_, err = tidb.ProxyInstance{Address: "here"}.Registration()
	require.ErrorContains(t, err, `registration address "here" is not host:port`)
	synctest.Test(t, func(t *testing.T) {
		r, err := tidb.ProxyInstance{Address: "h:1"}.Registration()
		require.NoError(t, err)
		var info struct {
			Started int64 `json:"start_timestamp"`
		}
		require.NoError(t, json.Unmarshal([]byte(r.Keys[0].Value), &info))
		require.Equal(t, time.Now().Unix(), info.Started)
	})
}

func TestAddressNeedsHostAndPortNumber(t *testing.T) {
	for _, address := range []string{":", ":6000", "host:", "host:port", "host:0", "host:-1", "host:65536"} {
		_, err := tidb.ProxyInstance{Address: address}.Registration()
		require.ErrorContains(t, err, "is not host:port", address)
	}
	for _, address := range []string{"host:1", "10.0.0.1:65535", "[::1]:6000"} {
		_, err := tidb.ProxyInstance{Address: address}.Registration()
		require.NoError(t, err, address)
	}
}
