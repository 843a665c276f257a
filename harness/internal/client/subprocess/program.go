// Package subprocess runs a manager that is a separate process. It starts the program, passes it the endpoints of its clusters, and keeps
// its latest report. The caller decides how long to wait for the program, and whether to restart it. Begin reading at [Program.Launch].
package subprocess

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

	"github.com/stormwatch/stormwatch/harness/internal/client/observe"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/apiserver"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/recorder"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/proc"
	"github.com/stormwatch/stormwatch/internal/redact"
)

// Program is a manager that runs as a child process. Its exported fields are set before it is launched.
type Program struct {
	Exec     Exec
	Run      *runstate.Run
	Number   int // the manager's number
	Workload *cluster.Workload
	Log      *zap.Logger
	// ClusterName, if set, replaces the cluster's name in every report that has only one cluster.
	ClusterName string
	// In supplies the program's views if Exec has no View or Ask. OnInputEnd is called when In ends.
	In         io.Reader
	OnInputEnd func(error)
	// ProbeView means that the program's view is read from the output of its probe.
	ProbeView bool
	// Monitor replaces Recorder for the probes of a program on an external cluster.
	Monitor Monitor
	// NoFacts means that the program's view has no entries, so the harness does not wait for any.
	NoFacts atomic.Bool
	// Server is the API server of a launched controller, and Recorder receives its audit events. Server is nil if the program connects to
	// etcd itself.
	Server   *apiserver.Server
	Recorder *recorder.Recorder
	// History is shared by all replicas of a controller.
	History *apiserver.History
	// Clusters are the run's clusters. There are none if the harness does not run etcd.
	Clusters []*cluster.Cluster
	// Values are the secrets in the workload's keys.
	Values redact.Secrets

	secrets redact.Secrets // Values, plus the secrets in Exec; hidden in the program's output

	works    *regexp.Regexp // Exec.Works; nil if there is none
	instance instance
	env      []string          // the variables that the harness sets
	files    map[string]string // the contents that the harness last wrote to each file

	watches sync.Map // for each open watch of a controller, the function that records its end

	inLeads, inCheck atomic.Bool // Exec.Leads or Exec.Check is running

	reportMu sync.Mutex // held while a report is processed, which may take a while

	mu           sync.Mutex // guards the fields below
	targets      []cluster.Target
	reports      map[string]report
	oldReports   map[string]report // reports from before a restart, used until new data arrives
	changed      chan struct{}     // signaled when reports changes
	reportErr    error             // what was wrong with the latest view
	lastValid    time.Time         // when the last valid view arrived
	lastAsk      time.Time         // when Exec.Ask last exited
	hasFacts     bool              // a view has had entries
	hasOwned     bool              // a report has claimed a lock
	process      *proc.Program
	output       proc.Log
	lines        int    // the number of log lines so far
	printsViews  bool   // the current process has printed a view
	everReported bool   // a valid view has arrived, possibly before a restart
	startedLate  bool   // the program's first answer had no data
	stopPolling  func() // stops querying the program
	stop         func() // stops polling and ends the program; nil while it is not running

	probes   probeState
	leads    *result       // the last run of Exec.Leads; nil before the first
	nextWork time.Duration // the earliest time at which another line of work is recorded

	// For a Kubernetes controller replica: the Lease objects that it has held, by key; another Lease object that it uses; and the last
	// period in which it or its API server was paused.
	grants              map[string]*grant
	otherLease          string
	pausedAt, resumedAt time.Time
}

// startProcess starts the process of the program, unless until has ended.
func (p *Program) startProcess(until context.Context, e Exec) (*proc.Program, error) {
	env := slices.Concat(p.env, unbuffered, e.variables())
	options := proc.Options{Command: e.Command, Dir: e.Dir, Env: env, Copy: p.logFile("program")}
	options.Output = func(line string) { p.recordWork(line); p.handleLine(line) }
	options.Log = func(line string) { p.recordWork(line); p.log(line) }
	if e.Job { // a job prints no views
		options.Output = p.log
	} else if e.View+e.Ask == "" {
		options.Read = p.flushChecker()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if until.Err() != nil {
		return nil, until.Err()
	}
	if options.Copy != nil {
		options.Copy(fmt.Sprintf("stormwatch: started at %.3fs", p.Run.Elapsed().Seconds()))
	}
	process, err := proc.Start(options)
	if err != nil {
		return nil, err
	}
	p.process, p.output, p.printsViews = process, proc.Log{}, false
	if !p.Exec.HasFixedClusters() {
		_ = process.WriteLine(targetsLine(p.targets)) // fails if the process has exited or does not read its input
	}
	if e.Job {
		process.CloseInput()
	}
	return process, nil
}

// Process returns the process that was started last.
func (p *Program) Process() *proc.Program {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.process
}

// unbuffered makes Python print each line at once.
var unbuffered = []string{"PYTHONUNBUFFERED=1"}

// flushChecker returns a function that checks whether a program flushes the lines that are judged: its views, and the lines of
// Exec.Works. A program that prints only a log may buffer it.
func (p *Program) flushChecker() func(read []byte) {
	blocks, calm := observe.NewBufferDetector(time.Now()), p.Run.Bounds().DeliveryTime()
	return func(read []byte) {
		p.mu.Lock()
		isJudged := p.printsViews || p.Exec.Works != ""
		p.mu.Unlock()
		if err := blocks.Read(time.Now(), read, calm); err != nil && isJudged {
			p.rejectReport(err)
		}
	}
}

// targetsLine returns the line of JSON that lists all of a program's clusters, for its standard input.
func targetsLine(targets []cluster.Target) string {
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

// Apply writes the new set of clusters to the program's standard input, unless the set is unchanged.
func (p *Program) Apply(_ context.Context, targets []cluster.Target) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	unchanged := slices.EqualFunc(p.targets, targets, cluster.Target.Equal)
	p.targets = targets
	if unchanged || p.process == nil {
		return nil
	}
	return p.process.WriteLine(targetsLine(targets))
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
	quiet, process := p.stopPolling, p.process
	p.mu.Unlock()
	quiet()
	process.Kill()
	p.end()
}

// Backoff is the delay before the next restart of a program. It follows the kubelet (doBackOff in package kuberuntime): none at first, then
// longer each time, until a long run resets it.
type Backoff time.Duration

const (
	initialBackoff = 10 * time.Second
	maxBackoff     = 5 * time.Minute
	backoffReset   = 10 * time.Minute
)

// Next returns the restart delay for a program that ran for the given time.
func (b *Backoff) Next(ran time.Duration) (pause time.Duration) {
	if ran <= backoffReset {
		pause = time.Duration(*b)
	}
	*b = Backoff(min(max(2*pause, initialBackoff), maxBackoff))
	return pause
}

// clearReports is called when the process has exited. It drops the program's lock claims, but keeps its last views in oldReports, with
// unknown health.
func (p *Program) clearReports() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for cluster, r := range p.reports {
		if _, older := p.oldReports[cluster]; !older {
			r.view.Health = record.SaysNothing
			p.oldReports[cluster] = r
		}
	}
	p.reports = map[string]report{}
}

// Secrets finds the secrets in the program's description and in the workload's keys.
func (p *Program) Secrets() redact.Secrets { return p.Exec.Secrets().Union(p.Values) }

// hideSecrets keeps the program's secrets out of what is recorded of its output and of its leased keys.
func (p *Program) hideSecrets(targets []cluster.Target) {
	p.secrets = p.Secrets()
	if p.Recorder == nil || p.Exec.Command == "" { // the harness does not record this program's traffic
		return
	}
	for _, t := range targets {
		p.Recorder.UpdateDeliveryLog(t.Cluster, func(l *delivery.Log) { l.HideSecrets(p.secrets) })
	}
}
