package recorder

import (
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Sent counts one dial, watch creation or request of the manager. The optional method is the name of the gRPC method.
func (r *Recorder) Sent(cluster string, what delivery.Sending, method ...string) {
	r.update(func(at time.Duration, rec *record.Record) {
		second := int(at / time.Second)
		of := [2]string{cluster, strings.Join(method, "")}
		i, ok := r.traffic[of]
		if !ok || rec.Traffic[i].Second != second {
			i = len(rec.Traffic)
			r.traffic[of] = i
			rec.Traffic = append(rec.Traffic, delivery.Traffic{Cluster: cluster, Second: second, Method: of[1]})
		}
		*rec.Traffic[i].Counter(what)++
		r.countPrompted(at, cluster, what)
	})
}

// Broken records a violation of etcd's watch guarantees. The caller sets all fields but At.
func (r *Recorder) Broken(b delivery.Broken) {
	r.update(func(at time.Duration, rec *record.Record) {
		b.At = at
		rec.Broken = append(rec.Broken, b)
	})
}

// Connection records that a client of the manager was connected to a member.
func (r *Recorder) Connection(cluster, member string) *OpenConnection {
	c := &OpenConnection{recorder: r, index: -1}
	r.update(func(at time.Duration, rec *record.Record) {
		c.index = len(rec.Connections)
		rec.Connections = append(rec.Connections, delivery.Connection{Cluster: cluster, Member: member, Opened: at, Closed: -1, Since: -1})
	})
	return c
}

// OpenConnection is a handle for recording the events on one of the manager's connections.
type OpenConnection struct {
	recorder *Recorder
	index    int
}

// Waits records that the manager has opened a stream on an idle connection, and is therefore waiting for data.
func (c *OpenConnection) Waits() {
	c.change(func(at time.Duration, _ *record.Record, conn *delivery.Connection) {
		if conn.Since < 0 {
			conn.Since = at
		}
	})
}

// Heard records that data arrived from the member. waits is true if a stream is still open, so that the manager keeps waiting for more.
func (c *OpenConnection) Heard(waits bool) {
	c.change(func(at time.Duration, rec *record.Record, conn *delivery.Connection) {
		endWait(conn, at, rec)
		if waits {
			conn.Since = at
		}
	})
}

// Idles records that the last stream of the connection has ended.
func (c *OpenConnection) Idles() {
	c.change(func(at time.Duration, rec *record.Record, conn *delivery.Connection) { endWait(conn, at, rec) })
}

// Ping records that the client sends a ping.
func (c *OpenConnection) Ping() {
	c.change(func(at time.Duration, _ *record.Record, conn *delivery.Connection) {
		// gRPC also sends pings to estimate the bandwidth, right after data arrives. Only a ping after a silence is a keepalive.
		if conn.Since >= 0 && at-conn.Since >= time.Second {
			conn.Pings = append(conn.Pings, at)
		}
	})
}

// TooManyPings records that the member closes the connection because the client pinged it too often.
func (c *OpenConnection) TooManyPings() {
	c.change(func(at time.Duration, _ *record.Record, conn *delivery.Connection) {
		conn.TooManyPings = append(conn.TooManyPings, at)
	})
}

// Close records the end of the connection.
func (c *OpenConnection) Close() {
	c.change(func(at time.Duration, rec *record.Record, conn *delivery.Connection) {
		endWait(conn, at, rec)
		conn.Closed = at
	})
}

func (c *OpenConnection) change(f func(time.Duration, *record.Record, *delivery.Connection)) {
	c.recorder.update(func(at time.Duration, rec *record.Record) {
		if c.index >= 0 && rec.Connections[c.index].Closed < 0 {
			f(at, rec, &rec.Connections[c.index])
		}
	})
}

// Watch records that a member began to serve a watch. ahead means that the watch begins past the revision that the member has reached.
func (r *Recorder) Watch(cluster, member, key string, ahead bool) *OpenWatch {
	w := &OpenWatch{recorder: r, index: -1}
	r.update(func(at time.Duration, rec *record.Record) {
		w.index = len(rec.Watches)
		rec.Watches = append(rec.Watches, record.Watch{
			ID: w.index + 1, Cluster: cluster, Member: member, Key: key, Opened: at, Closed: -1, Ahead: ahead, Last: at,
		})
	})
	return w
}

// OpenWatch is a handle for recording the events on one watch, as its member sees them.
type OpenWatch struct {
	recorder *Recorder
	index    int
}

// Sent records that the member sent a response on the watch.
func (w *OpenWatch) Sent() {
	w.change(func(at time.Duration, rec *record.Record, watch *record.Watch) {
		if idle := rec.Timing.IdleTimeout; idle > 0 && at-watch.Last > idle/2 {
			watch.Silences = append(watch.Silences, record.Silence{From: watch.Last, To: at})
		}
		watch.Last = at
	})
}

// Close records the end of the watch.
func (w *OpenWatch) Close() {
	w.change(func(at time.Duration, _ *record.Record, watch *record.Watch) {
		if watch.Closed < 0 {
			watch.Closed = at
		}
	})
}

func (w *OpenWatch) change(f func(time.Duration, *record.Record, *record.Watch)) {
	w.recorder.update(func(at time.Duration, rec *record.Record) {
		if w.index >= 0 {
			f(at, rec, &rec.Watches[w.index])
		}
	})
}

func endWait(c *delivery.Connection, at time.Duration, rec *record.Record) {
	if c.Since >= 0 && at-c.Since > rec.Bounds().DeadConnection() {
		c.Waits = append(c.Waits, disruption.Span{From: c.Since, To: at})
	}
	c.Since = -1
}
