package process

import (
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/stormwatch/stormwatch/harness/point"
	"github.com/stormwatch/stormwatch/internal/disk"
)

// syncHandler handles the intercepted syncs of a process. Each succeeds without touching the disk, unless a point delays, holds or fails
// it. A point that is off adds a few microseconds per sync.
type syncHandler struct {
	process *disk.Process
	board   *point.Board
	// log and database are the points for the raft log's files and for the database.
	log, database point.Path
	// begin is closed when the first sync may be answered.
	begin  <-chan struct{}
	failed atomic.Bool // a point has made a sync fail
	// passing is held for reading while a sync is let through because no point is on.
	passing sync.RWMutex
	// applying has an element while a sync of the database waits for its point.
	applying chan struct{}
	held     sync.WaitGroup // the syncs that wait for a point
	wg       sync.WaitGroup
}

// applyIdleTime is the time without a database sync after which a member must have nothing to apply: etcd syncs every 100 ms if anything
// was written.
const applyIdleTime = 300 * time.Millisecond

// handleSyncs answers the syncs of a process until it has ended. Syncs of its data wait until begin is closed.
func handleSyncs(p *disk.Process, b *point.Board, log, database point.Path, begin <-chan struct{}) *syncHandler {
	s := &syncHandler{process: p, board: b, log: log, database: database, begin: begin, applying: make(chan struct{}, 1)}
	s.wg.Go(func() { p.Each(s.handle, s.held.Wait) })
	return s
}

// wait blocks until all syncs are handled. The process must have ended.
func (s *syncHandler) wait() { s.wg.Wait() }

// awaitEffect blocks until all syncs let through before a point was switched on have finished. Entries that etcd applies before its next
// database sync still reach clients, so for the apply point it blocks until a sync is waiting or there is nothing to sync.
func (s *syncHandler) awaitEffect(n point.Name) {
	if n != point.Apply {
		s.passing.Lock()
		defer s.passing.Unlock()
		return
	}
	select {
	case one := <-s.applying:
		s.applying <- one
	case <-time.After(applyIdleTime):
	}
}

// handle answers a sync, or lets it wait.
func (s *syncHandler) handle(call disk.Sync) {
	at := s.pointOf(call.File)
	if at != "" {
		<-s.begin
	}
	s.passing.RLock()
	on := at != "" && s.board.On(at)
	if !on {
		call.Answer(0)
	}
	s.passing.RUnlock()
	if on {
		s.held.Go(func() { s.hold(call, at) })
	}
}

// hold answers a sync as its point decides.
func (s *syncHandler) hold(call disk.Sync, at point.Path) {
	if at == s.database { // one at a time, since etcd holds a lock
		s.applying <- struct{}{}
		defer func() { <-s.applying }()
	}
	d := s.board.Decide(at)
	if s.board.Hold(s.process.Ended(), at, d) != nil {
		return // the process has ended
	}
	if d.Kind == point.Fail {
		s.failed.Store(true)
		call.Answer(syscall.EIO)
		return
	}
	call.Answer(0)
}

// pointOf returns the point for a synced file, or "" if no point covers it.
func (s *syncHandler) pointOf(file string) point.Path {
	switch {
	case strings.Contains(file, "/member/wal"):
		return s.log
	case strings.HasSuffix(file, "/member/snap/db"):
		return s.database
	}
	return ""
}
