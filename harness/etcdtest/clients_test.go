package etcdtest_test

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
)

// ownClient builds a client from the cluster's endpoints, as code under test does if it does not use etcd.Client.
func ownClient(etcd *etcdtest.Cluster, options ...grpc.DialOption) *clientv3.Client {
	return must(clientv3.New(clientv3.Config{Endpoints: etcd.Endpoints(), DialOptions: options, Logger: zap.NewNop()}))
}

func retryOnce(ctx context.Context, method string, in, out any, cc *grpc.ClientConn, next grpc.UnaryInvoker, o ...grpc.CallOption) error {
	if next(ctx, method, in, out, cc, o...) == nil {
		return nil
	}
	return next(ctx, method, in, out, cc, o...)
}

func TestFaultsPassTheClientsInterceptors(t *testing.T) {
	var versions []int64
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		client := ownClient(etcd, grpc.WithChainUnaryInterceptor(retryOnce))
		defer client.Close()
		etcd.Race(func() { must(client.Put(t.Context(), "/key", "")) })
		versions = append(versions, must(client.Get(t.Context(), "/key")).Kvs[0].Version)
	})
	require.Equal(t, []int64{1, 1, 2}, versions, "without a fault, refused, lost")
}

func TestStepNamesTheCallAndNotItsInterceptor(t *testing.T) {
	if inChild(t, "FAIL", `1 +A +Range.*subjects_test.go`) {
		etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
			etcd.Race(func() { _ = addBlindly(t.Context(), ownClient(etcd, grpc.WithChainUnaryInterceptor(retryOnce))) })
			t.Fail()
		})
	}
}

type wrappedStream struct{ grpc.ClientStream }

func (s wrappedStream) SendMsg(m any) error { return s.ClientStream.SendMsg(m) }

func wrapStream(
	ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer, o ...grpc.CallOption,
) (grpc.ClientStream, error) {
	s, err := open(ctx, desc, cc, method, o...)
	return wrappedStream{s}, err
}

func TestRenewalThroughAnInterceptorIsNoStep(t *testing.T) {
	runs := 0
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		runs++
		client := ownClient(etcd, grpc.WithChainStreamInterceptor(wrapStream))
		defer client.Close()
		etcd.Race(func() {
			_, _ = concurrency.NewSession(client, concurrency.WithTTL(5))
			time.Sleep(5 * time.Second)
		})
	})
	require.Equal(t, 3, runs, "the grant succeeds, is refused, or is lost")
}

func TestEachRunMayLookUpNames(t *testing.T) {
	if !inChild(t, "PASS") {
		return
	}
	refuse := func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("no server") }
	for range 2 {
		etcdtest.Run(t, func(t *testing.T, _ *etcdtest.Cluster) {
			_, err := (&net.Resolver{PreferGo: true, Dial: refuse}).LookupHost(t.Context(), "shop.invalid")
			require.Error(t, err)
			must(net.LookupHost("localhost"))
			must(net.LookupPort("tcp", "https"))
		}, etcdtest.Options{Members: 1})
	}
}

func TestWatchesOnOneStreamKeepTheirCallers(t *testing.T) {
	const steps = `1 +A +Watch\W+a1.*clients_test.go(?s:.*) B +Watch\W+b1(?s:.*) C +Watch\W+c1(?s:.*) A +Watch\W+a2(?s:.*) B +Watch\W+b2`
	for name, connect := range map[string]func(*etcdtest.Cluster) *clientv3.Client{
		"a client from etcd.Client shows the caller of each watch": func(etcd *etcdtest.Cluster) *clientv3.Client { return etcd.Client() },
		"a client built by the test shows the caller of each watch": func(etcd *etcdtest.Cluster) *clientv3.Client {
			return ownClient(etcd)
		},
	} {
		t.Run(name, func(t *testing.T) {
			if !inChild(t, "FAIL", steps) {
				return
			}
			etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				client := connect(etcd)
				watchTwice := func(prefix string) func() {
					return func() {
						client.Watch(t.Context(), prefix+"1")
						client.Watch(t.Context(), prefix+"2")
					}
				}
				etcd.Race(watchTwice("a"), watchTwice("b"), watchTwice("c"))
				t.Fail()
			})
		})
	}
}

func TestTimelineSaysThatDelayWatchReorders(t *testing.T) {
	if inChild(t, "FAIL", `DelayWatch\(.*\) begins; progress responses overtake events, which a healthy etcd never`) {
		etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
			etcd.Inject(fault.DelayWatch(etcd.Leader(), time.Second))
			t.Fail()
		})
	}
}

// closeSpy is a Watcher that calls onClose when the client that contains it is closed.
type closeSpy struct {
	clientv3.Watcher
	onClose func()
}

func (s closeSpy) Close() error {
	s.onClose()
	return s.Watcher.Close()
}

func TestClientStaysOpenOnlyForCodeThatStillRuns(t *testing.T) {
	var closed []int
	run := 0
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		run++
		client := etcd.Client()
		client.Watcher = closeSpy{client.Watcher, func() { closed = append(closed, run) }}
		must(concurrency.NewSession(client))
		changes := client.Watch(context.Background(), "/key")
		if run == 2 {
			go drain(changes)
		}
		etcd.Race(func() { _, _ = client.Put(t.Context(), "/key", "") })
	})
	require.Equal(t, []int{1, 3}, closed)
}

func drain(changes clientv3.WatchChan) {
	for range changes {
	}
}
