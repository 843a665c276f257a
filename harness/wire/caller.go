package wire

import (
	"context"
	"maps"
	"net"
	"slices"
	"sync"

	"google.golang.org/grpc/peer"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/procs"
)

// caller is the client that makes a call. The calls of a program are recorded at a proxy, on the member's side of the faulty links, so
// its responses still have to pass conn. conn is nil for a client in this process, whose calls are recorded on its own side.
type caller struct {
	*Wire
	conn    *conn
	process int
}

// Relays records that onward, a connection from Connect, relays a connection accepted from a program.
func (w *Wire) Relays(accepted, onward net.Conn) {
	c, ends := onward.(*conn), [2]string{onward.LocalAddr().String(), onward.RemoteAddr().String()}
	c.process = sync.OnceValue(func() int { return w.processNumber(accepted) })
	c.onClose = func() { w.relayed.CompareAndDelete(ends, c) }
	w.relayed.Store(ends, c)
}

// processNumber returns the number of the process that made a connection, or zero for a program that is judged in another way. A new
// process takes the place of those that have exited.
func (w *Wire) processNumber(accepted net.Conn) int {
	needed := false
	w.Recorder.Look(func(r *record.Record) { needed = r.Viewless || !r.Replica && r.ManagerStart < 0 })
	if !needed {
		return 0
	}
	w.mu.Lock()
	likely := slices.Collect(maps.Keys(w.running))
	w.mu.Unlock()
	pid := procs.PeerPID(accepted, likely) // without the lock, which every new connection needs
	w.mu.Lock()
	defer w.mu.Unlock()
	if n, known := w.running[pid]; known || pid == 0 {
		return n
	}
	w.processes++
	running := map[int]int{pid: w.processes}
	for other, n := range w.running {
		if procs.IsRunning(other) {
			running[other] = n
		} else {
			w.log(func(l *delivery.Log) { l.RecordExit(n, w.processes) })
		}
	}
	w.running = running
	return w.processes
}

// caller returns the client that makes a gRPC call.
func (w *Wire) caller(ctx context.Context) caller {
	if p, ok := peer.FromContext(ctx); ok && p.LocalAddr != nil {
		return w.callerByAddr(p.Addr.String(), p.LocalAddr.String())
	}
	return caller{Wire: w}
}

// callerByAddr returns the client on the connection between two addresses.
func (w *Wire) callerByAddr(from, to string) caller {
	if c, ok := w.relayed.Load([2]string{from, to}); ok {
		return caller{w, c.(*conn), c.(*conn).process()}
	}
	return caller{Wire: w}
}

func (w *Wire) log(f func(*delivery.Log)) { w.Recorder.UpdateDeliveryLog(w.Cluster, f) }

// logOnDelivery logs an answer when it reaches the client: for a program, when its connection next delivers data.
func (c caller) logOnDelivery(f func(*delivery.Log)) {
	if c.conn == nil {
		c.log(f)
		return
	}
	c.conn.mu.Lock()
	defer c.conn.mu.Unlock()
	c.conn.pendingLogs = append(c.conn.pendingLogs, func() { c.log(f) })
}
