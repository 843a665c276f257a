package wire

import (
	"fmt"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/goroutine"
)

// These limits detect a busy loop of successful requests. A client that sends one burst after another lets virtual time pass so slowly that
// its run would take many minutes. The first two limits leave room for a client that reads or writes a large prefix twice. The limit for
// reads is higher, because they are cheaper to simulate. Failed requests do not count, because the gentleness check judges retries.
const (
	maxReadsInRow  = 100_000
	maxWritesInRow = 40_000 // all requests other than reads
	maxLeasesOfKey = 500    // how often one key is put under a new lease
	maxRepeats     = 8000   // how often one key is read, or put, with no other request in between; that takes 4 s
)

// storm counts the successful requests of one kind that a client makes without a pause.
type storm struct {
	count  int
	causes int // the run's total of faults, reloads and connections when the count began
	// leases holds the leases under which each key was put. It is allocated only after a burst, because creating a map consumes the
	// runtime's random numbers, which would change the order of events in a replay.
	leases   map[string][]int64
	lastKey  string        // the only key of the last request, or ""
	repeats  int           // how many requests in a row were for lastKey
	isLoop   bool          // a limit was reached in this run
	nextTurn time.Duration // when the last request that was slowed down returns
}

// add counts a request that directly follows a burst, and reports whether it reaches a limit. A fault, a reload or a new connection starts
// the count again, since the client may then have a reason to repeat its work.
func (s *storm) add(request any, causes, limit int) bool {
	if s.count == 0 || causes != s.causes {
		*s = storm{causes: causes, leases: map[string][]int64{}}
	}
	s.count++

	if key := onlyKey(request); key == "" || key != s.lastKey {
		s.lastKey = key
		s.repeats = 0
	}
	s.repeats++

	put := firstPut(request)
	key := string(put.GetKey())
	if put.GetLease() != 0 && !slices.Contains(s.leases[key], put.GetLease()) {
		s.leases[key] = append(s.leases[key], put.GetLease())
	}
	return s.count >= limit || s.repeats >= maxRepeats || len(s.leases[key]) >= maxLeasesOfKey
}

// onlyKey returns the key of a read, of a put, or of a transaction that is just one put. For any other request it returns "".
func onlyKey(request any) string {
	if read, ok := request.(*pb.RangeRequest); ok {
		return string(read.GetKey())
	}
	if txn, ok := request.(*pb.TxnRequest); ok && len(txn.GetSuccess()) > 1 {
		return ""
	}
	return string(firstPut(request).GetKey())
}

// firstPut returns the request if it is a put, or the put with which a transaction begins. Otherwise it returns nil.
func firstPut(request any) *pb.PutRequest {
	if txn, ok := request.(*pb.TxnRequest); ok && len(txn.GetSuccess()) > 0 {
		return txn.GetSuccess()[0].GetRequestPut()
	}
	put, _ := request.(*pb.PutRequest)
	return put
}

// paceStorm counts a successful request. If that shows a busy loop, it records the failure and slows the loop down. The run goes on, so
// that a comparison with an old build also sees what follows the loop.
func (w *Wire) paceStorm(request any) {
	causes, hasManager := 0, false
	w.Recorder.Look(func(r *record.Record) {
		causes = len(r.Faults) + len(r.Reloads) + len(r.Connections)
		hasManager = r.ManagerStart >= 0
	})
	// A test that uses package etcdtest has no manager. It may send any amount, and has its own check for request floods.
	if !hasManager {
		return
	}

	s, other, limit := &w.writes, &w.reads, maxWritesInRow
	if _, isRead := request.(*pb.RangeRequest); isRead {
		s, other, limit = &w.reads, &w.writes, maxReadsInRow
	}
	now := w.Recorder.Now()
	var wait time.Duration

	w.mu.Lock()
	other.repeats = 0
	hasPaused := now > max(w.limiter.heldUntil, s.nextTurn)
	switch {
	case hasPaused:
		s.count = 0
	case s.isLoop:
		// Allow one request per burstPause in total, however many goroutines send them.
		s.nextTurn = max(s.nextTurn, now) + burstPause
		wait = s.nextTurn - now
	case s.add(request, causes, limit):
		s.isLoop = true
		defer w.recordLoop(s.count)
	}
	w.mu.Unlock()
	time.Sleep(wait)
}

// recordLoop records that the calling goroutine is in a busy loop.
func (w *Wire) recordLoop(requests int) {
	frames := goroutine.Callers()
	evidence := fmt.Sprintf("a busy loop: it made %d successful requests without a pause, the last at %s", requests, goroutine.Path(frames))
	// Name the loop after the outermost function, so that the name does not depend on which of its requests reached the limit.
	slices.Reverse(frames)
	crash := runstate.Crash(rule.BusyLoop, goroutine.UserFunction(frames), evidence)
	w.Recorder.Of(1).AddRequirement(record.RequirementResult{Verdict: crash})
}
