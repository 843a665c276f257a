//go:build linux

package process_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/harness"
)

// BenchmarkStart starts three members, and ends them.
func BenchmarkStart(b *testing.B) {
	for b.Loop() {
		require.NoError(b, start(b, harness.Spec{Name: "alpha", Members: 3}, nil).Close())
	}
}

// BenchmarkUpdate puts a key and waits for the watch event, both directly at etcd and through the harness's proxies.
func BenchmarkUpdate(b *testing.B) {
	s := start(b, harness.Spec{Name: "alpha", Members: 3}, nil)
	defer func() { require.NoError(b, s.Close()) }()
	direct, err := s.Direct("m1")
	require.NoError(b, err)
	through, err := clientv3.New(clientv3.Config{
		Endpoints: []string{s.Endpoint("m1")}, DialOptions: s.DialOptions(1),
		Logger: zap.NewNop(),
	})
	require.NoError(b, err)
	defer through.Close()
	for name, client := range map[string]*clientv3.Client{"direct": direct.Client, "through": through} {
		b.Run(name, func(b *testing.B) {
			events := client.Watch(b.Context(), "k", clientv3.WithCreatedNotify())
			<-events
			for b.Loop() {
				_, err := client.Put(b.Context(), "k", "v")
				require.NoError(b, err)
				<-events
			}
		})
	}
}
