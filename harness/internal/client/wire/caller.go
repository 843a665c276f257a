package wire

import (
	"context"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/peer"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/proc"
)

// caller is the client that makes a call. For a client in this process, conn is nil. For a separate program, calls are recorded at a proxy
// on the member's side of the network faults, so a response reaches the program only after it has also passed through conn.
type caller struct {
	*Wire
	conn    *conn
	process int
}

// Relays records that onward, a connection from Connect, carries the traffic of a connection accepted from a separate program. Calls that
// arrive over onward can then be attributed to that program's process.
func (w *Wire) Relays(accepted, onward net.Conn) {
	c, ends := onward.(*conn), [2]string{onward.LocalAddr().String(), onward.RemoteAddr().String()}
	c.process = sync.OnceValue(func() int { return w.processNumber(accepted) })
	c.onClose = func() { w.relayed.CompareAndDelete(ends, c) }
	w.relayed.Store(ends, c)
}

// processNumber returns a serial number for the OS process that opened a connection. It returns zero if the process is unknown, or if the
// checks do not need to distinguish this manager's processes. When it sees a new process, it records it as the successor of all that have
// exited.
func (w *Wire) processNumber(accepted net.Conn) int {
	needed := false
	w.Recorder.Look(func(r *record.Record) { needed = r.Viewless || !r.Kubernetes.IsReplica && r.ManagerStart < 0 })
	if !needed {
		return 0
	}
	w.mu.Lock()
	likely := slices.Collect(maps.Keys(w.running))
	w.mu.Unlock()
	// This lookup can be slow, so it runs without w.mu, which every new connection needs.
	pid := proc.PeerPID(accepted, likely)
	w.mu.Lock()
	defer w.mu.Unlock()
	if n, known := w.running[pid]; known || pid == 0 {
		return n
	}
	w.processes++
	running := map[int]int{pid: w.processes}
	for other, n := range w.running {
		if proc.IsRunning(other) {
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

// logOnDelivery calls f to log a response when that response reaches the client. For a client in this process, that is now. For a separate
// program, it is when the program's connection delivers the data that the member sends next.
func (c caller) logOnDelivery(f func(*delivery.Log)) {
	if c.conn == nil {
		c.log(f)
		return
	}
	c.conn.mu.Lock()
	defer c.conn.mu.Unlock()
	c.conn.pendingLogs = append(c.conn.pendingLogs, pendingLog{time.Now(), func() { c.log(f) }})
}
