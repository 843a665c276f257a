// Package lab runs etcd clusters on fixed ports in real time, so that you can break and heal them by hand while a manager (an etcd client
// under test, in any language) is connected.
//
//	stormwatch fault, curl ──► HTTP API ─┐                 ┌── alpha: m1 m2 m3 ◄── your manager
//	browser ──► live page ───► HTTP API ─┼──► session ─────┤                          │ its view, as JSON
//	failpoint's handler ─────────────────┘   (a World)     └── beta: m1 m2 m3         │
//	                                             ▲────────────────── polled ──────────────┘
//
// A session is a harness run whose scenario is the user's actions. It is recorded and judged like any run, and its steps are saved as a
// schedule. [Run] runs a session, [Client] calls its API, and a manager serves [Views] to be judged.
package lab

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/process"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

// DefaultPort is the port of the HTTP API unless [Options] say otherwise. The ports of the members follow it, see [Options.Port].
const DefaultPort = 23790

// portsPerCluster is how many ports each cluster has. A member that is added when all are taken gets any free port.
const portsPerCluster = 10

// Options are the options of a session.
type Options struct {
	// Clusters are the clusters of the session; at least one.
	Clusters []harness.Spec
	// Port is the port of the HTTP API. The members of the first cluster use the next ten ports, those of the second cluster the ten after
	// that, and so on, all on loopback. Zero means [DefaultPort]. A negative value selects free ports, for tests.
	Port int
	// Listen is the address of the HTTP API, as HOST:PORT. The default is Port on loopback. An address that other machines can reach needs
	// a Token.
	Listen string
	// Token is the secret that callers of the API must present. It may be empty only if the API listens on loopback.
	Token string
	// Candidate is a manager to start with the session. It is ignored if its New function is nil.
	Candidate harness.Candidate
	// View, if not empty, is the URL where a manager in another process serves its [Views]. That manager is used instead of Candidate, and
	// joins the session once it shows data from every cluster. Without any manager you can still break and observe the clusters, but
	// nothing is judged.
	View string
	// WorkloadChanged, if not nil, is called when the user first changes a key of the workload.
	WorkloadChanged func(what string)
	// Promises describe the manager at View.
	Promises Promises
	// Workloads are the workloads to choose from if Candidate is not used. At least one is then required.
	Workloads []*harness.Workload
	// Workload is the name of the workload to run. The default is the first.
	Workload string
	// Etcd selects an etcd binary for the members. If its Binary is empty, the members run in this process.
	Etcd process.Engine
	// Timing holds the timeouts of etcd and the manager. If it is nil, the session uses the result of [Timing].
	Timing *bound.Timing
	// Seed is the seed for all random choices.
	Seed uint64
	// Dir is the directory for the data of the members. The default is the system's temporary directory.
	Dir string
	// Ready, if not nil, is called once when the clusters and the API are up. It must return quickly.
	Ready func(Ready)
	// Joined, if not nil, is called when the manager has joined.
	Joined func()
	// StaleLeader, if not nil, makes the session start the manager on the leader of the first cluster, and then hang that leader's disk.
	// It is called at that moment, with the manager's failover bound.
	StaleLeader func(member string, bound time.Duration)
}

// Ready holds the addresses of a session that has started.
type Ready struct {
	// URL is the address of the live page and the API, without the token.
	URL string
	// Endpoints are the client URLs of the members of each cluster, in order.
	Endpoints []Endpoints
}

// Endpoints are the client URLs of a cluster.
type Endpoints struct {
	Cluster string
	URLs    []string
}

// Outcome is the result of a session.
type Outcome struct {
	// Result has the verdicts. Its outcome is [record.Skipped] if no manager joined.
	Result *harness.Result
	// Done holds the steps taken in the session, if any.
	Done schedule.Schedule
}

// Timing returns a session's default timing, which is [bound.Outside].
func Timing() bound.Timing { return bound.Outside() }

// Run runs a session until ctx ends, judges the manager, and returns once everything has stopped. An error means that the session could not
// start, for example because an option is invalid or a port is taken.
func Run(ctx context.Context, o Options) (Outcome, error) {
	s, err := newSession(ctx, o)
	if err != nil {
		return Outcome{}, err
	}
	var e harness.Engine = embedded.Engine{Client: s.ports()}
	if o.Etcd.Binary != "" {
		o.Etcd.Client = s.ports()
		e = o.Etcd
	}
	s.engine = e.Name()
	timing := Timing()
	if o.Timing != nil {
		timing = *o.Timing
	}
	scenario := harness.Scenario{Name: "lab", Summary: "a manual session", Clusters: o.Clusters, Body: s.body, MustHit: true}
	options := harness.Options{
		Seed: o.Seed, Workload: o.Workload, Timing: &timing, Dir: o.Dir, OnWorkloadChange: s.noteWorkloadChange,
	}
	var others runstate.OtherClients
	// Separate other clients from the manager only if the lab starts the manager. The requests of an external manager cannot be
	// distinguished from those of any other client.
	if o.View == "" && o.Candidate.New != nil {
		options.OtherClients = &others
	}
	// Cancelling ctx ends only the scenario's body. The run then heals, settles and judges.
	r := harness.Execute(context.WithoutCancel(ctx), e, scenario, s.candidate, options)
	_ = s.listener.Close() // needed only if the clusters did not start; otherwise the server has closed it
	isJudged := r.Outcome == record.Passed || r.Outcome == record.Failed
	if what := s.workloadChange.Load(); what != nil && isJudged {
		withholdVerdicts(r, *what)
	}
	if what := others.Changed.Load(); what != nil && r.Outcome == record.Failed {
		withholdVerdicts(r, *what)
	}
	out := Outcome{Result: r, Done: s.schedule(r)}
	if r.Usage {
		return out, errors.New(r.Cause)
	}
	if !s.started.Load() {
		return out, fmt.Errorf("start the lab: %s", r.Cause)
	}
	return out, nil
}

// withholdVerdicts turns a pass or a failure into a run that is not judged, because another client has changed a key or a lease. The cause
// names the checks that failed, because the manager may have failed them before the change.
func withholdVerdicts(r *harness.Result, changed string) {
	r.Cause = fmt.Sprintf("another client has changed %s, so the lab does not know what the manager should have shown", changed)
	if r.Outcome == record.Failed {
		r.Cause += "; that may be why it failed " + strings.Join(r.FailedChecks(), ", ")
	}
	r.Outcome = record.NotJudged
	r.Verdicts = nil
}

// newSession checks the options and opens the API's port, to detect a port conflict before the clusters start.
func newSession(ctx context.Context, o Options) (*session, error) {
	if o.Port == 0 {
		o.Port = DefaultPort
	}
	if o.Listen == "" {
		o.Listen = net.JoinHostPort("127.0.0.1", strconv.Itoa(max(o.Port, 0)))
	}
	if most := 65535 - portsPerCluster*len(o.Clusters); o.Port > most {
		return nil, fmt.Errorf("port %d: want at most %d, since the members take the ports that follow", o.Port, most)
	}
	guard, err := newGuard(o.Listen, o.Token)
	if err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", o.Listen)
	if err != nil {
		return nil, fmt.Errorf("listen for the API: %w; choose another --port", err)
	}
	guard.port = listener.Addr().(*net.TCPAddr).Port
	return &session{
		options: o, ctx: ctx, candidate: o.candidate(), guard: guard, listener: listener, commands: make(chan job),
		ended:    make(chan struct{}),
		joinedAt: -1, enabledPoints: map[string]bool{},
	}, nil
}

// candidate returns the session's manager, or a placeholder if it has none.
func (o Options) candidate() harness.Candidate {
	switch {
	case o.View != "":
		return harness.Exec{
			View: o.View, Workloads: o.Workloads, Kinds: o.Promises.Kinds, Poll: o.Promises.Poll, Within: o.Promises.Within,
		}.Candidate()
	case o.Candidate.New != nil:
		return o.Candidate
	}
	return harness.Candidate{
		Name: "nobody", Workloads: o.Workloads,
		New: func(harness.Setup) (harness.Manager, error) { return nil, errNoManager },
	}
}

var errNoManager = errors.New("no manager was named")

// ports returns a function that gives each member its fixed client address. It returns nil if the session uses free ports.
func (s *session) ports() func(cluster, member string) string {
	if s.options.Port < 0 {
		return nil
	}
	return func(cluster, member string) string {
		at := slices.IndexFunc(s.options.Clusters, func(c harness.Spec) bool { return c.Name == cluster })
		n, err := strconv.Atoi(member[1:]) // members are called m1, m2, …
		if at < 0 || err != nil || n > portsPerCluster {
			return ""
		}
		return net.JoinHostPort("127.0.0.1", strconv.Itoa(s.options.Port+portsPerCluster*at+n))
	}
}
