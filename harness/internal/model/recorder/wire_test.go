package recorder

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
)

func TestTrafficIsCountedByClusterAndSecond(t *testing.T) {
	synctest.Test(t, func(*testing.T) {
		r := New(bound.Production())
		r.Sent("alpha", delivery.Dials)
		r.Sent("beta", delivery.Requests)
		time.Sleep(999 * time.Millisecond)
		r.Sent("alpha", delivery.Watches)
		r.Sent("alpha", delivery.Requests)
		r.Sent("alpha", delivery.Requests)
		time.Sleep(time.Millisecond)
		r.Sent("alpha", delivery.Dials)
		time.Sleep(2 * time.Second)
		r.Sent("beta", delivery.Watches)
		rec := r.Finish()
		require.Equal(t, []delivery.Traffic{
			{Cluster: "alpha", Dials: 1, Watches: 1, Requests: 2},
			{Cluster: "beta", Requests: 1},
			{Cluster: "alpha", Second: 1, Dials: 1},
			{Cluster: "beta", Second: 3, Watches: 1},
		}, rec.Traffic)
		require.Equal(t, []int{1, 1, 2}, []int{
			rec.Traffic[0].Of(delivery.Dials), rec.Traffic[0].Of(delivery.Watches), rec.Traffic[0].Of(delivery.Requests),
		})
	})
}

// With the production timing, a connection counts as dead after 13 s without a response, so only longer waits are recorded.
func TestConnectionRecordsLongWaits(t *testing.T) {
	const s = time.Second
	waited := func(f func(*OpenConnection)) delivery.Connection {
		var conn delivery.Connection
		synctest.Test(t, func(*testing.T) {
			r := New(bound.Production())
			time.Sleep(s)
			f(r.Connection("alpha", "m1"))
			conn = r.Finish().Connections[0]
		})
		return conn
	}
	for _, test := range []struct {
		name string
		f    func(*OpenConnection)
		want delivery.Connection
	}{
		{
			"records no wait on an idle connection",
			func(c *OpenConnection) { time.Sleep(20 * s); c.Close() },
			delivery.Connection{Closed: 21 * s, Since: -1},
		},
		{"does not record a wait of exactly 13 s", func(c *OpenConnection) {
			c.Waits()
			time.Sleep(13 * s)
			c.Heard(false)
			time.Sleep(20 * s)
		}, delivery.Connection{Closed: -1, Since: -1}},
		{
			"records a wait of more than 13 s and the start of the next wait",
			func(c *OpenConnection) { c.Waits(); time.Sleep(13*s + 1); c.Heard(true); time.Sleep(s) },
			delivery.Connection{Closed: -1, Waits: []disruption.Span{{From: s, To: 14*s + 1}}, Since: 14*s + 1},
		},
		{
			"does not restart the wait when a second stream opens",
			func(c *OpenConnection) { c.Waits(); time.Sleep(10 * s); c.Waits(); time.Sleep(10 * s); c.Close() },
			delivery.Connection{Closed: 21 * s, Waits: []disruption.Span{{From: s, To: 21 * s}}, Since: -1},
		},
		{
			"ends the wait when the last stream closes",
			func(c *OpenConnection) { c.Waits(); time.Sleep(10 * s); c.Idles(); time.Sleep(20 * s); c.Close() },
			delivery.Connection{Closed: 31 * s, Since: -1},
		},
		{
			"records nothing after the connection is closed",
			func(c *OpenConnection) { c.Close(); c.Waits(); c.TooManyPings(); time.Sleep(20 * s); c.Close() },
			delivery.Connection{Closed: s, Since: -1},
		},
		{
			"records when etcd complains about too many pings", func(c *OpenConnection) { time.Sleep(s); c.TooManyPings() },
			delivery.Connection{Closed: -1, Since: -1, TooManyPings: []time.Duration{2 * s}},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			test.want.Cluster, test.want.Member, test.want.Opened = "alpha", "m1", s
			require.Equal(t, test.want, waited(test.f))
		})
	}
}
