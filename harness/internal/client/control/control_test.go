package control

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness/record"
)

// recorder has a clock that, like a real one, never shows the same time twice.
type recorder struct {
	now    atomic.Int64
	sights chan record.Sight
}

func (r *recorder) Now() time.Duration   { return time.Duration(r.now.Add(1)) }
func (r *recorder) Sight(s record.Sight) { r.sights <- s }

// Otherwise a silent member that is asked last looks like an outage that lasts until the next round.
func TestReadsOfOneRoundShareSendTime(t *testing.T) {
	offline := grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed })
	member := clientv3.Config{Endpoints: []string{"member:2379"}, DialOptions: []grpc.DialOption{offline}}
	r := &recorder{sights: make(chan record.Sight)}
	w := Client{
		Every: time.Hour, Timeout: time.Hour, Recorder: r, Epoch: func() int { return 1 },
		Members: func(bool) map[string]clientv3.Config { return map[string]clientv3.Config{"m1": member, "m2": member} },
		Read:    func(context.Context, string, *clientv3.Client) error { return nil },
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { w.Run(t.Context()) })
	require.Equal(t, (<-r.sights).Sent, (<-r.sights).Sent)
}
