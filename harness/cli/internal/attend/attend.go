// Package attend monitors programs that use an external cluster, which others may be breaking. It starts nothing there, and changes nothing
// unless told to.
//
//	others ──write──► cluster ◄──read, watch── control client ─┐
//	                     ▲                                     ├──► record ──► checks
//	                  programs ──what they believe─────────────┘
//
// The ground truth is what others write, as first seen by the control client. Faults are not announced, so a view may always be as old as
// it may be after a change.
package attend

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/client/control"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/extensions/programs/program"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Options specify what to monitor, and how.
type Options struct {
	// Cluster is the cluster's name. Config returns how to connect to it, and is called repeatedly to pick up new credentials.
	Cluster string
	Config  func() (clientv3.Config, error)
	// Discover also allows connecting to members found in the member list.
	Discover bool
	// ViewPrefixes are the prefixes of the keys that the programs show, and Locks what they can own.
	ViewPrefixes []string
	Locks        []cluster.Thing
	// Write is a key that we write once a second, with {n} and {id} in its value replaced by counters. Empty: nothing is written.
	Write string
	// ProbeView means that the programs show only the key of Write, in the output of their probes.
	ProbeView bool
	// Programs are the programs to check. Each is running already, and has a View, Ask, Probe or Leads, or else reports its state on In.
	Programs []program.Exec
	In       io.Reader
	// Timed means that the session has a length, so the end of In means that the program has exited early.
	Timed bool
	// Values puts the values of keys in records. Otherwise records contain only hashes.
	Values bool
	// Timing is the programs' timing, and Within how old a view may be at any time. Zero: as old as after a change.
	Timing bound.Timing
	Within time.Duration
	// Window is how long a record grows before it is judged. The next one has begun by then.
	Window time.Duration
	// Report receives human-readable events. Judge receives each record with its start time: repeatedly while it grows, and once when it is
	// complete.
	Report func(string)
	Judge  func(began time.Time, r *record.Record, over bool)
	Log    *zap.Logger
}

const (
	// maxEvents limits the events in a record. A larger record is judged early, to bound memory use.
	maxEvents = 300_000
	// overlap is how long two records are kept at once: a view may need some of that time to recover.
	overlap = 2 * time.Minute
	// startTimeout is how long a program may take to say something, and the cluster to send all keys. answerTimeout is how long the first
	// answer may take.
	startTimeout, answerTimeout = 10 * time.Second, 5 * time.Second
	// judgeInterval is how often a growing record is judged. judgeCostFactor limits judging to a fiftieth of the time.
	judgeInterval, judgeCostFactor = 10 * time.Second, 50
)

// Session monitors programs on an external cluster.
type Session struct {
	Options
	prefixes []string // all that is read and watched
	base     *run.Run // the programs report to it; it is never judged
	programs []*program.Program
	workload *cluster.Workload
	writes   atomic.Int64            // how often the key of Write has been tried
	exited   atomic.Bool             // see Options.Timed
	fail     context.CancelCauseFunc // aborts the session; the first cause wins
	tasks    sync.WaitGroup

	mu              sync.Mutex // guards what follows
	state           clusterState
	members         members
	windows         []*window
	monitors        []*monitor    // one for each program
	lastRead        time.Duration // when the latest answered read was sent
	syncedUntil     time.Duration // all writes up to this time have been seen
	pendingRevision int64         // after an outage, the watches may still owe writes up to this revision
	unreachable     bool          // no member answers any more
	lastTick        time.Time     // when the programs were last sampled
	opened          bool          // a window has opened
	closed          bool          // no more windows will open
	unresponsive    []bool        // which programs do not answer
}

// New prepares a session.
func New(o Options) *Session {
	o.Timing.Observe = time.Second
	a := &Session{
		Options: o, base: run.New(context.Background(), "attended", o.Timing, 0), state: newClusterState(), members: newMembers(),
	}
	if a.Within == 0 {
		a.Within = a.base.Bounds().Regain(1)
	}
	a.base.UpdateTiming(func(t *bound.Timing) { t.Within = a.Within }) // something may have changed at any time
	var templates []cluster.Template
	if key, value, ok := strings.Cut(o.Write, "="); ok {
		templates = append(templates, cluster.Template{Key: key, Value: value})
	}
	w := cluster.FromTemplates(templates)
	w.Name, w.Kinds, w.Prefixes, w.Things, w.Facts = "attended", a.factKinds(), a.ViewPrefixes, a.Locks, a.facts
	a.workload = w
	for i := range o.Programs {
		a.monitors = append(a.monitors, &monitor{session: a, index: i})
	}
	all := slices.Clone(o.ViewPrefixes)
	for _, t := range o.Locks {
		all = append(all, t.Prefix)
	}
	slices.Sort(all)
	for _, prefix := range all { // nested prefixes would deliver events twice
		if n := len(a.prefixes); n == 0 || !strings.HasPrefix(prefix, a.prefixes[n-1]) {
			a.prefixes = append(a.prefixes, prefix)
		}
	}
	return a
}

// Run monitors the cluster until ctx ends. The error says why it could not start or continue. It calls begun once it has started.
func (sess *Session) Run(ctx context.Context, onStart func()) error {
	runCtx, fail := context.WithCancelCause(ctx)
	sess.fail = fail
	defer sess.fail(nil)
	work, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer func() {
		stop()
		sess.tasks.Wait()
		for _, p := range sess.programs {
			_ = p.Close()
		}
		sess.base.End()
	}()
	sess.tasks.Go(func() { sess.controlClient().Run(work) })
	if err := sess.start(runCtx, func() { sess.write(work) }); err != nil {
		return err
	}
	onStart()
	nextJudge := time.Time{}
	step := func() bool {
		over, growing := sess.tick()
		for _, w := range over {
			w.judge(true)
		}
		if began := time.Now(); growing != nil && began.After(nextJudge) {
			growing.judge(false)
			nextJudge = time.Now().Add(max(judgeInterval, judgeCostFactor*time.Since(began)))
		}
		return sess.finished()
	}
	_ = run.PollUntil(runCtx, time.Second, step)
	cause := context.Cause(runCtx)
	if errors.Is(cause, errInputEnded) {
		sess.Report(errInputEnded.Error())
		sess.exited.Store(sess.Timed)
	}
	sess.close()
	_ = run.PollUntil(work, time.Second, step) // earlier writes may still be in flight
	if ctx.Err() == nil && !errors.Is(cause, errInputEnded) {
		return cause
	}
	return nil
}

// errInputEnded means that the program's output has ended.
var errInputEnded = errors.New("the standard input has ended")

// start waits until the cluster has answered and each program has reported its state. If there is something to write, it starts write as
// soon as the cluster answers, since a program can show nothing where there are no keys.
func (sess *Session) start(ctx context.Context, write func()) error {
	sess.mu.Lock()
	known := sess.state.loaded
	sess.mu.Unlock()
	select {
	case <-known:
	case <-time.After(answerTimeout):
		if sess.highestRevision().revision > 0 {
			break // there are many keys
		}
		sess.mu.Lock()
		defer sess.mu.Unlock()
		return fmt.Errorf("no endpoint has answered within %v: %w", answerTimeout, sess.members.err())
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if sess.Write != "" {
		sess.tasks.Go(write)
	}
	for i, e := range sess.Programs {
		e.Ready = startTimeout
		p := &program.Program{Exec: e, Run: sess.base, Number: i + 1, Workload: sess.workload, Log: sess.Log, ClusterName: sess.Cluster}
		p.Monitor, p.ProbeView = sess.monitors[i], sess.ProbeView
		if e.View+e.Ask+e.Probe+e.Leads == "" {
			p.In, p.OnInputEnd = sess.In, func(err error) { sess.fail(errors.Join(errInputEnded, err)) }
		}
		sess.programs, sess.unresponsive = append(sess.programs, p), append(sess.unresponsive, false)
		if err := p.Start(ctx, []cluster.Target{{Cluster: sess.Cluster}}); err != nil {
			if err = cmp.Or(context.Cause(ctx), err); p.In != nil {
				err = fmt.Errorf("expected the program's state from --view, --ask or the standard input: %w", err)
			}
			return err
		}
	}
	if err := sess.awaitLeader(ctx); err != nil {
		return err
	}
	return sess.awaitProbes(ctx)
}

// factKinds returns the kinds of facts that the programs show.
func (sess *Session) factKinds() []record.Kind {
	if len(sess.ViewPrefixes) == 0 {
		return nil
	}
	return keyKinds
}

// readKey returns the key that the control client reads. Without a prefix, it is the one that etcdctl endpoint health reads.
func (sess *Session) readKey() string {
	if len(sess.prefixes) == 0 {
		return "health"
	}
	return sess.prefixes[0]
}

// report reports an event to the user and records it. The caller holds sess.mu.
func (sess *Session) report(what string) {
	sess.Report(what)
	sess.eachWindow(func(w *window) { w.run.Recorder.Note(what) })
}

// controlClient returns the control client. To keep the load on an external cluster low, it waits for a member's answer before asking it
// again.
func (sess *Session) controlClient() *control.Client {
	return &control.Client{
		Cluster: sess.Cluster, Every: time.Second, Timeout: 2 * sess.Timing.RequestTimeout, Prefixes: sess.prefixes, Sequential: true,
		Recorder: sess, Epoch: sess.generation, Members: sess.memberConfigs, Read: sess.pollMember, ResumeRevision: sess.resumeRevision,
		OnWatch: sess.handleWatch,
		OnError: sess.handleError,
	}
}
