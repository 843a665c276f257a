package lab

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pingcap/failpoint"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/internal/format"
)

// session is a running lab. Its method body runs as the scenario, and executes the commands that the HTTP handlers send it.
type session struct {
	options   Options
	engine    string          // the name of the engine
	ctx       context.Context // the session ends when ctx does
	candidate harness.Candidate
	guard     *guard
	listener  net.Listener
	commands  chan job
	ended     chan struct{} // closed when the body has returned
	world     *harness.World
	started   atomic.Bool // the clusters have started
	// panicValue is the first panic in a command. It prevents the session from being judged. Only the method body and its callees use it.
	panicValue any
	// workloadChange names the first key or lease of the workload that the user has changed, or is nil. It also prevents the session from
	// being judged.
	workloadChange atomic.Pointer[string]

	mu            sync.Mutex
	injected      []*injectedFault
	watch         []harness.Ref   // the roles of the members that the manager was attached to when it joined
	watchNames    []harness.Ref   // the names of the same members
	endedAt       time.Duration   // when the session ended; zero while it runs
	enabledPoints map[string]bool // the paths of failpoints that were switched on through the API
	waiting       string          // why the manager has not joined yet; empty once it has, or if there is none
	joinedAt      time.Duration   // negative until the manager has joined
}

// job is a command that an HTTP handler sends to the scenario's goroutine, which alone may change the run.
type job struct {
	do   func(*harness.World) error
	done chan error
}

// errEnded means that the session is over.
var errEnded = errors.New("the session has ended")

// do runs f on the scenario's goroutine and waits for it. It returns errEnded if the session ends first, and ctx's error if ctx ends before
// f starts.
func (s *session) do(ctx context.Context, f func(*harness.World) error) error {
	c := job{f, make(chan error, 1)}
	select {
	case s.commands <- c:
	case <-s.ended:
		return errEnded
	case <-ctx.Done():
		return fmt.Errorf("busy with another command: %w", ctx.Err())
	}
	select {
	case err := <-c.done:
		return err
	case <-s.ended:
		return errEnded
	}
}

// body is the scenario: it serves the API and executes its commands until the session ends.
func (s *session) body(w *harness.World) {
	s.world = w
	s.started.Store(true)
	stop := s.serve()
	defer stop()
	defer s.disableFailpoints(w)
	defer close(s.ended)
	if s.options.Ready != nil {
		s.options.Ready(s.ready(w))
	}
	joining := s.managerReady()
	ticker := time.NewTicker(w.Timing().Heartbeat)
	defer ticker.Stop()
	for {
		select {
		case <-s.ctx.Done():
			s.mu.Lock()
			s.endedAt = w.Elapsed()
			s.mu.Unlock()
			if s.panicValue != nil {
				panic(s.panicValue)
			}
			if s.joinTime() < 0 {
				w.Skip(s.skipReason())
			}
			return
		case <-joining:
			joining = nil
			s.startManager(w)
		case c := <-s.commands:
			c.done <- s.execute(w, c)
		case <-ticker.C:
			s.syncFailpoints(w)
			// Sleep does not wait here, but it ends the session if the run can no longer be judged.
			w.Sleep(0)
		}
	}
}

// execute runs a command, and turns a panic into an error. Such a panic would end an ordinary scenario, because it leaves the clusters in
// an unknown state. A session continues, because the user may still need the clusters, but it is not judged.
func (s *session) execute(w *harness.World, c job) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%v; the session continues, but will not be judged", p)
			w.Note("%v", err)
			if s.panicValue == nil {
				s.panicValue = p
			}
		}
	}()
	return c.do(w)
}

// noteWorkloadChange keeps the first change that the user has made to the workload's keys, and passes it on to the caller of [Run]. The
// session continues, because the user may still need the clusters.
func (s *session) noteWorkloadChange(what string) {
	isFirst := s.workloadChange.CompareAndSwap(nil, &what)
	if isFirst && s.options.WorkloadChanged != nil {
		s.options.WorkloadChanged(what)
	}
}

// managerReady returns a channel that is closed when the manager can be started. It is nil if there is no manager.
func (s *session) managerReady() <-chan struct{} {
	url := s.options.View
	ready := make(chan struct{})
	switch {
	case url == "" && s.options.Candidate.New == nil:
		return nil
	case url == "":
		close(ready)
		return ready
	}
	var names []string
	for _, c := range s.options.Clusters {
		names = append(names, c.Name)
	}
	s.setWaiting("waiting for " + url)
	s.world.Go(func(ctx context.Context) {
		awaitView(ctx, url, s.workload(), names, s.world.Timing().Heartbeat, func(why error) { s.setWaiting(why.Error()) })
		close(ready)
	})
	return ready
}

// setWaiting notes why the manager has not joined yet.
func (s *session) setWaiting(why string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting = why
}

// startManager starts the manager. If its view does not become fresh within the startup limit, the run fails and the session ends.
func (s *session) startManager(w *harness.World) {
	var on []harness.Placement
	if s.options.StaleLeader != nil {
		on = append(on, harness.WatchOn(w.Clusters()[0].Leader()))
	}
	w.StartManager(on...)
	s.mu.Lock()
	s.waiting, s.joinedAt = "", w.Elapsed()
	s.watch, s.watchNames = watchedMembers(w)
	s.mu.Unlock()
	if s.options.Joined != nil {
		s.options.Joined()
	}
	if s.options.StaleLeader != nil {
		s.hangLeader(w)
	}
}

// hangLeader hangs the disk of the first cluster's leader.
func (s *session) hangLeader(w *harness.World) {
	leader := w.Clusters()[0].Leader()
	if _, err := s.inject(w, fault.HangDisk(leader)); err != nil {
		w.Abort(err)
	}
	s.options.StaleLeader(leader.String(), w.Bounds().FailoverBound(1))
}

// joinTime is when the manager joined; negative if it has not.
func (s *session) joinTime() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.joinedAt
}

// skipReason returns the reason why nothing is judged.
func (s *session) skipReason() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waiting != "" {
		return "the client did not join: " + s.waiting
	}
	return "there was no client to judge; name one with --view or --manager"
}

// inject injects a fault. It must run on the scenario's goroutine.
func (s *session) inject(w *harness.World, f fault.Fault) (ActiveFault, error) {
	from, scheduled := w.Elapsed(), withRole(w, f, len(s.injected) == 0)
	injection, err := w.Begin(f)
	if err != nil {
		return ActiveFault{}, err
	}
	d := &injectedFault{scheduled: scheduled, injection: injection, from: from, to: -1}
	if f.Once() {
		d.to = from
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.injected = append(s.injected, d)
	d.ActiveFault = ActiveFault{ID: len(s.injected), Fault: f.String(), Text: injection.String(), At: format.Ms(w.Elapsed())}
	return d.ActiveFault, nil
}

// errNotActive means that no active fault matches a request to heal.
var errNotActive = errors.New("no such fault is in force")

// heal heals the selected faults, newest first. It must run on the scenario's goroutine.
func (s *session) heal(w *harness.World, which Heal) ([]ActiveFault, error) {
	var healed []ActiveFault
	var errs []error
	for _, d := range slices.Backward(s.activeFaults()) {
		if !which.matches(d.ActiveFault) {
			continue
		}
		errs = append(errs, d.injection.End())
		healed = append(healed, d.ActiveFault)
		s.mu.Lock()
		d.to = w.Elapsed()
		s.mu.Unlock()
	}
	if err := errors.Join(errs...); err != nil {
		return healed, err
	}
	if len(healed) == 0 && which != (Heal{}) {
		return nil, fmt.Errorf("%s: %w", which, errNotActive)
	}
	return healed, nil
}

// activeFaults returns the faults that have not been healed, oldest first.
func (s *session) activeFaults() []*injectedFault {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.injected), func(d *injectedFault) bool { return d.to >= 0 })
}

// syncFailpoints adds to the run's record the failpoints that were enabled or disabled through failpoint's HTTP handler. The saved schedule
// cannot express these changes, and omits them.
func (s *session) syncFailpoints(w *harness.World) {
	if err := w.FollowOutside(); err != nil {
		w.Note("%v", err)
	}
}

// disableFailpoints disables the failpoints that were enabled through the API.
func (s *session) disableFailpoints(w *harness.World) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for path := range s.enabledPoints {
		_ = failpoint.Disable(path) // an error means that the failpoint is already disabled
	}
	s.syncFailpoints(w)
}

// ready returns the addresses of the session's API and members.
func (s *session) ready(w *harness.World) Ready {
	r := Ready{URL: "http://" + s.guard.address()}
	for _, c := range w.Clusters() {
		e := Endpoints{Cluster: c.Name()}
		for _, m := range c.Members() {
			e.URLs = append(e.URLs, m.Endpoint())
		}
		r.Endpoints = append(r.Endpoints, e)
	}
	return r
}

// The limits of the server. A command may take as long as a member needs to start.
const (
	headerTimeout  = 5 * time.Second
	readTimeout    = 10 * time.Second
	writeTimeout   = 2 * time.Minute
	idleTimeout    = 2 * time.Minute
	stopTimeout    = 2 * time.Second
	maxHeaderBytes = 16 << 10
	maxBodyBytes   = 64 << 10
)

// serve serves the API. stop ends it and blocks until no goroutine of it is left.
func (s *session) serve() (stop func()) {
	server := &http.Server{
		Handler: s.guard.wrap(s.routes()), ReadHeaderTimeout: headerTimeout, ReadTimeout: readTimeout, WriteTimeout: writeTimeout,
		IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeaderBytes,
	}
	served := make(chan struct{})
	go func() {
		defer close(served)
		if err := server.Serve(s.listener); !errors.Is(err, http.ErrServerClosed) {
			s.world.Note("the API has stopped: %v", err)
		}
	}()
	return func() {
		ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
		defer cancel()
		if server.Shutdown(ctx) != nil {
			_ = server.Close()
		}
		<-served
	}
}
