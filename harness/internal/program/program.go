// Package program runs a manager that is a separate process: it starts the program, tells it its clusters, and keeps its latest report.
package program

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/harness/internal/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/command"
	"github.com/stormwatch/stormwatch/harness/internal/guardian"
	"github.com/stormwatch/stormwatch/harness/internal/kube"
	"github.com/stormwatch/stormwatch/harness/internal/run"
	"github.com/stormwatch/stormwatch/harness/internal/views"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Program is such a manager. Its exported fields are set before Begin.
type Program struct {
	Exec     Exec
	Run      *run.Run
	Number   int // the manager's number
	Workload *cluster.Workload
	Log      *zap.Logger
	// Only is what its cluster is called here, whatever the program calls it. Empty: the program's names are used.
	Only string
	// In delivers its views if it has no command, View or Ask. Over is called when In ends.
	In   io.Reader
	Over func(error)
	// ProbeView means that its facts come from the output of its probe.
	ProbeView bool
	// Monitor replaces Recorder for the probes of a program on an external cluster. Begin then waits only for a view, if there is one.
	Monitor Monitor
	// NoFacts means that it shows no facts, so the harness does not wait for any.
	NoFacts atomic.Bool
	// Died is called when the program has exited by itself, with the delay before a restart, and returns whether to restart it. how blocks
	// until its children have exited too.
	Died func(how func() string, pause time.Duration) (again bool)
	// ReadyWithoutView reports whether a program that started at an instant can be judged by its etcd traffic, and Unjudged says why it
	// cannot. last means that its time to start is over. Nil: the program needs a view.
	ReadyWithoutView func(started time.Duration, last bool) bool
	Unjudged         func() string
	// Server is the API server of a controller, from Begin on, and Recorder receives its audit events. Nil: the program reaches etcd
	// itself.
	Server   *kube.Server
	Recorder *record.Recorder
	// History is shared by all replicas of a controller.
	History *kube.History
	// Values are the secrets in the workload's keys.
	Values command.Secrets

	secrets command.Secrets // Values, and those that the user typed; the program may print them

	works    *regexp.Regexp // Exec.Works; nil if there is none
	instance instance
	files    map[string]string // as they were last written

	trap    atomic.Pointer[trap] // see StopAfterWrite
	watches sync.Map             // for each open watch of a controller, the function that records its end

	taking sync.Mutex // held while a report is processed, which may take a while

	mu      sync.Mutex // guards the fields below
	targets []cluster.Target
	said    map[string]heard
	before  map[string]heard // its reports before a restart, until it shows data from the cluster again
	changed chan struct{}    // closed when said changes
	wrong   error            // what was wrong with the latest view
	right   time.Time        // when the last valid view arrived
	mirrors bool             // it has shown facts
	owned   bool             // it has owned something
	process *guardian.Program
	printed guardian.Log
	lines   int    // how many lines its log has
	speaks  bool   // it has printed a view
	spoke   bool   // it has shown a view, possibly before a restart
	quiet   func() // stops querying the program
	stop    func() // ends the program too; nil while it does not run

	probes   probeState
	leads    *result       // the last run of Exec.Leads; nil before the first
	nextWork time.Duration // when the next line of work is recorded

	// For a Kubernetes controller replica: the Lease objects that it has held, by key; another Lease object that it uses; and the last
	// period in which it or its API server was paused.
	grants             map[string]*grant
	other              string
	stoodSince, goesOn time.Time
}

// Begin starts the program with its clusters, and blocks until it has reported on each. The error says why it has not.
func (p *Program) Begin(ctx context.Context, targets []cluster.Target) error {
	p.secrets = p.Exec.Secrets().Union(p.Values)
	if p.Exec.Kubernetes && p.Server == nil {
		if err := p.serve(ctx, targets); err != nil {
			return err
		}
	}
	e, err := p.prepare(targets)
	if err != nil {
		return err
	}
	if p.works, err = p.Exec.workPattern(); err != nil {
		return err
	}
	p.mu.Lock()
	p.leads, p.probes.answered = nil, false
	p.targets, p.said, p.before, p.changed = targets, map[string]heard{}, map[string]heard{}, make(chan struct{})
	p.mu.Unlock()
	started := p.Run.Elapsed()
	ctx, cancel := context.WithTimeout(ctx, e.Ready)
	defer cancel()
	asking, stop := context.WithCancel(context.Background())
	var work sync.WaitGroup
	end := func() { stop(); work.Wait() }
	ended := (<-chan struct{})(nil)
	var process *guardian.Program
	if e.Command != "" {
		if process, err = p.start(asking, e); err != nil {
			stop()
			return err
		}
		ended = process.Ended()
		end = func() {
			stop()
			began := time.Now()
			p.Running().End(e.End)
			if time.Since(began) >= e.End {
				p.Run.Note("program %d: it did not end within %v of SIGTERM, and was killed", p.Number, e.End)
			}
			work.Wait()
		}
	}
	p.mu.Lock()
	p.quiet, p.stop = stop, end
	p.mu.Unlock()
	switch {
	case e.Ask != "":
		work.Go(func() { p.ask(asking, e) })
	case e.View != "":
		work.Go(func() { views.Follow(asking, e.View, p.Run.Timing().Observe, p.read, p.take) })
	case p.In != nil:
		go func() { // runs until In ends; it cannot be interrupted
			_, err := io.Copy(guardian.NewLineWriter(p.line), p.In)
			p.Over(err)
		}()
	}
	if e.Leads != "" {
		work.Go(func() { p.repeatLeads(asking, e, targets) })
	}
	if e.Probe != "" {
		work.Go(func() { p.probe(asking, e, targets[0].Cluster) })
	}
	if p.Monitor != nil && e.View+e.Ask == "" && p.In == nil {
		return nil
	}
	if err := p.awaitProbe(ctx, ended); err != nil {
		return p.Exec.explainBraces(err)
	}
	if err := p.await(ctx, ended, targets, started); err != nil {
		return p.Exec.explainBraces(err)
	}
	if ended != nil {
		work.Go(func() { p.attend(asking, e, process) })
	}
	return nil
}

// start starts the process of the program, unless until has ended.
func (p *Program) start(until context.Context, e Exec) (*guardian.Program, error) {
	env := slices.Concat(p.environment(), unbuffered, e.variables())
	options := guardian.Options{Command: e.Command, Dir: e.Dir, Env: env, Copy: p.logFile("program")}
	options.Output = func(line string) { p.noteWork(line); p.line(line) }
	options.Log = func(line string) { p.noteWork(line); p.log(line) }
	if e.View+e.Ask == "" {
		options.Read = p.flushes()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if until.Err() != nil {
		return nil, until.Err()
	}
	if options.Copy != nil {
		options.Copy(fmt.Sprintf("stormwatch: started at %.3fs", p.Run.Elapsed().Seconds()))
	}
	process, err := guardian.Start(options)
	if err != nil {
		return nil, err
	}
	p.process, p.printed, p.speaks = process, guardian.Log{}, false
	if !p.Exec.Fixed() {
		_ = process.WriteLine(orders(p.targets)) // fails if it has exited or does not read
	}
	return process, nil
}

// Running returns the process that was started last.
func (p *Program) Running() *guardian.Program {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.process
}

// unbuffered makes Python print each line at once.
var unbuffered = []string{"PYTHONUNBUFFERED=1"}

// flushes returns a function that checks whether a program flushes the views it prints.
func (p *Program) flushes() func(read []byte) {
	blocks, calm := views.NewBlocks(time.Now()), p.Run.Bounds().Calm()
	return func(read []byte) {
		if err := blocks.Read(time.Now(), read, calm); err != nil {
			p.misled(err)
		}
	}
}

// orders returns the line that tells a program its complete set of clusters.
func orders(targets []cluster.Target) string {
	type cluster struct {
		Cluster     string   `json:"cluster"`
		Endpoints   []string `json:"endpoints"`
		Username    string   `json:"username,omitempty"`
		Password    string   `json:"password,omitempty"`
		Certificate string   `json:"certificate,omitempty"`
		Key         string   `json:"key,omitempty"`
		Authority   string   `json:"authority,omitempty"`
	}
	var all struct {
		Clusters []cluster `json:"clusters"`
	}
	for _, t := range targets {
		all.Clusters = append(all.Clusters, cluster{t.Cluster, t.Endpoints, t.Username, t.Password, t.Files[0], t.Files[1], t.Files[2]})
	}
	line, _ := json.Marshal(all) // cannot fail: only strings
	return string(line)
}

// ask repeatedly runs the user's command that queries the program.
func (p *Program) ask(ctx context.Context, e Exec) {
	env := slices.Concat(unbuffered, e.variables())
	options := guardian.Options{Command: e.Ask, Dir: e.Dir, Env: env, Output: p.line, Log: p.log, Copy: p.logFile("ask")}
	for ctx.Err() == nil {
		asker, err := guardian.Start(options)
		if err != nil {
			p.take(views.Views{}, err)
			return
		}
		select {
		case <-asker.Ended():
			<-time.After(p.Run.Timing().Observe)
		case <-ctx.Done():
		}
		asker.Kill()
	}
}

// Apply tells the program a new set of clusters.
func (p *Program) Apply(_ context.Context, targets []cluster.Target) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	unchanged := slices.EqualFunc(p.targets, targets, cluster.Target.Equal)
	p.targets = targets
	if unchanged || p.process == nil {
		return nil
	}
	return p.process.WriteLine(orders(targets))
}

// Close ends the program and blocks until it has fully stopped.
func (p *Program) Close() error {
	p.end()
	if p.Server != nil {
		p.Server.End()
	}
	return nil
}

func (p *Program) end() {
	p.mu.Lock()
	stop := p.stop
	p.stop = nil
	p.mu.Unlock()
	if stop != nil {
		stop()
	}
}

// Kill kills the program at once.
func (p *Program) Kill() {
	p.mu.Lock()
	quiet, process := p.quiet, p.process
	p.mu.Unlock()
	quiet()
	process.Kill()
	p.end()
}

// backoff is the delay before the next restart of a program. It follows the kubelet (doBackOff in package kuberuntime): none at first, then
// longer each time, until a long run resets it.
type backoff time.Duration

const (
	firstPause   = 10 * time.Second
	longestPause = 5 * time.Minute
	ranForLong   = 10 * time.Minute
)

// after returns the restart delay for a program that ran for the given time.
func (b *backoff) after(ran time.Duration) (pause time.Duration) {
	if ran <= ranForLong {
		pause = time.Duration(*b)
	}
	*b = backoff(min(max(2*pause, firstPause), longestPause))
	return pause
}

// attend waits until the program exits by itself, and restarts it if allowed.
func (p *Program) attend(until context.Context, e Exec, process *guardian.Program) {
	var next backoff
	for {
		began := time.Now()
		process.Await()
		pause := next.after(time.Since(began))
		if until.Err() != nil || !p.Died(func() string { return p.describe(process.ExitStatus()) }, pause) {
			return
		}
		p.forget()
		<-process.Ended()
		select {
		case <-time.After(pause):
		case <-until.Done():
			return
		}
		var err error
		if process, err = p.start(until, e); err != nil {
			if until.Err() == nil {
				p.misled(err)
			}
			return
		}
	}
}

// forget notes that the program has ended: it owns nothing, and its users see what it last showed.
func (p *Program) forget() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for cluster, said := range p.said {
		if _, older := p.before[cluster]; !older {
			said.view.Health = record.SaysNothing
			p.before[cluster] = said
		}
	}
	p.said = map[string]heard{}
}
