package guard_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

func TestLongOutageWarnsOnceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		core, logs := observer.New(zap.WarnLevel)
		cfg := fakeConfig(alpha, guard.Options{})
		cfg.Logger = zap.New(core)
		start(t, cfg)
		time.Sleep(time.Second)

		alpha.Stop()
		time.Sleep(time.Second / 2)
		require.Equal(t, 4, len(logs.TakeAll()), "each stream warns at once")

		time.Sleep(100 * time.Second)
		logs.TakeAll()
		time.Sleep(time.Minute)
		require.Equal(t, 2, logs.Len(), "only one stream of each watch keeps trying")
	})
}

func TestEndpointPasswordStaysOutOfLogsAndErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.DebugLevel)
		cfg := fakeConfig(testcluster.StartFake(t, 1), guard.Options{})
		cfg.Logger = zap.New(core)
		cfg.Endpoints = []string{"http://app:secret@m0"}
		m := start(t, cfg)
		time.Sleep(time.Second)

		require.Equal(t, "http://m0", m.view().Endpoint)
		require.NotContains(t, fmt.Sprint(logs.All()), "secret")
	})

	for _, endpoint := range []string{
		"app:secret@m0:1", "ftp://app:secret@m0", "http://app:a secret@m0", "http://app:1/secret@m0", "http://app:a@b/secret@m0",
	} {
		err := manager.Target{Cluster: "alpha", Endpoints: []string{endpoint}}.Validate()
		require.ErrorContains(t, err, "app:xxxxx@m0")
		require.NotContains(t, err.Error(), "secret")
	}
}
