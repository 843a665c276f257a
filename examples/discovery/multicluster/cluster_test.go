package multicluster

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

// refusingConfig returns a config whose client connects to nothing. Each request calls onRequest, and then fails.
func refusingConfig(onRequest func()) clientv3.Config {
	refuse := func(context.Context, string, any, any, *grpc.ClientConn, grpc.UnaryInvoker, ...grpc.CallOption) error {
		onRequest()
		return errors.New("refused")
	}
	return clientv3.Config{
		Endpoints: []string{"first:2379"}, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{
			grpc.WithChainUnaryInterceptor(refuse),
			grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return nil, errors.New("refused") }),
		},
	}
}

func TestPauseGrowsUpToTheCap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reads []time.Time
		m := &Manager{Prefix: "/services/"}
		m.Apply(map[string]clientv3.Config{"alpha": refusingConfig(func() { reads = append(reads, time.Now()) })})
		time.Sleep(2 * time.Minute)
		m.Close()

		require.Greater(t, len(reads), 10)
		require.LessOrEqual(t, reads[1].Sub(reads[0]), 2*time.Second)
		for i := 5; i < len(reads); i++ {
			pause := reads[i].Sub(reads[i-1])
			require.GreaterOrEqual(t, pause, backoffCap/2)
			require.LessOrEqual(t, pause, backoffCap)
		}
	})
}

func TestApplyNoticesEndpointsChangedInPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &Manager{Prefix: "/services/"}
		defer m.Close()
		configs := map[string]clientv3.Config{"alpha": refusingConfig(func() {})}
		m.Apply(configs)
		synctest.Wait()
		first := m.clusters["alpha"]

		configs["alpha"].Endpoints[0] = "second:2379"
		m.Apply(configs)
		require.NotSame(t, first, m.clusters["alpha"])
	})
}
