package observe

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
)

// readLog is a fake that collects the control client's reads. Its clock, like a real one, never shows the same time twice.
type readLog struct {
	now   atomic.Int64
	reads chan disruption.ControlRead
}

func (r *readLog) Now() time.Duration                   { return time.Duration(r.now.Add(1)) }
func (r *readLog) ControlRead(s disruption.ControlRead) { r.reads <- s }

var offline = grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed })

func TestLoginIsRetriedBeforeItsTimeout(t *testing.T) {
	for name, first := range map[string]func(context.Context) error{
		"logs in again soon after etcd refuses the first login":    func(context.Context) error { return rpctypes.ErrGRPCAuthFailed },
		"logs in again soon when the first login gets no response": func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var logins atomic.Int32
				login := func(
					ctx context.Context, _ string, _, _ any, _ *grpc.ClientConn, _ grpc.UnaryInvoker, _ ...grpc.CallOption,
				) error {
					if logins.Add(1) == 1 {
						return first(ctx)
					}
					return nil
				}
				member := clientv3.Config{
					Endpoints: []string{"member:2379"}, Username: "user", Password: "password",
					DialOptions: []grpc.DialOption{offline, grpc.WithChainUnaryInterceptor(login)},
				}
				r := &readLog{reads: make(chan disruption.ControlRead, 100)}
				c := ControlClient{
					Every: time.Second, Timeout: 4 * time.Second, Recorder: r, Epoch: func() int { return 1 },
					Members: func(bool) map[string]clientv3.Config { return map[string]clientv3.Config{"m1": member} },
					Read:    func(context.Context, string, *clientv3.Client) error { return nil },
				}
				go c.Run(t.Context())

				time.Sleep(c.Every)
				require.NotEmpty(t, r.reads)
				require.Positive(t, (<-r.reads).Answered)

				time.Sleep(2 * c.Timeout)
				require.EqualValues(t, 2, logins.Load())
			})
		})
	}
}

// The control client reads from every member in each round, and all reads of a round must have the same send time. Otherwise, if the member
// that is read last did not respond, the record would show an outage that lasts until the next round.
func TestReadsOfOneRoundShareSendTime(t *testing.T) {
	member := clientv3.Config{Endpoints: []string{"member:2379"}, DialOptions: []grpc.DialOption{offline}}
	r := &readLog{reads: make(chan disruption.ControlRead)}
	w := ControlClient{
		Every: time.Hour, Timeout: time.Hour, Recorder: r, Epoch: func() int { return 1 },
		Members: func(bool) map[string]clientv3.Config { return map[string]clientv3.Config{"m1": member, "m2": member} },
		Read:    func(context.Context, string, *clientv3.Client) error { return nil },
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { w.Run(t.Context()) })
	require.Equal(t, (<-r.reads).Sent, (<-r.reads).Sent)
}
