package harness

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/extensions/programs/program"
	"github.com/stormwatch/stormwatch/internal/redact"
)

// Exec is a client that runs as a separate process, written in any language. Its [Exec.Candidate] runs any scenario on the real-time
// engines:
//
//	client := harness.Exec{Command: "python3 client.py alpha={alpha}", Workloads: []*harness.Workload{services.Workload()}}
//	harness.Run(t, embedded.Engine{}, scenario, client.Candidate(), harness.Options{})
//
// This runs the default scenarios for programs from a Go test, one after the other:
//
//	shop := harness.Exec{
//		Command:   "./shop --etcd {alpha}",
//		Workloads: []*harness.Workload{harness.Keys(map[string]string{"/shop/limit": "17"})},
//	}
//	scenarios.Test(t, shop.Candidate(), scenarios.Options{Engine: embedded.Engine{}, Scenarios: scenarios.ForPrograms()})
//
// A program is judged by what etcd delivers to it, or by the views that it prints. See docs/any-program.md.
type Exec struct {
	// Name is what it is called in results. Empty: the program or script that the command runs.
	Name string
	// Command is the shell command that starts it. In Command, Env, Files, View, Ask, Probe, Leads and Check, {alpha} expands to the
	// comma-separated client URLs of cluster alpha, and {alpha.hosts} to the same as host:port; {port}, {port2}, {port3} and so on to free
	// ports; {number} to the manager's number, since a scenario may start a second one; and {dir} to a folder of its own, which survives a
	// restart and is removed when the run ends. Other text in braces stays as it is. If no cluster is named, the program gets its clusters
	// on standard input.
	// {alpha.user} and {alpha.password} expand to a login, and turn on authentication for alpha in every scenario; {alpha.cacert},
	// {alpha.cert} and {alpha.key} expand to the paths of PEM files, and turn on TLS.
	// Empty: the program is already running, and the harness does not stop it.
	Command string
	// Env holds additional environment variables for Command, Ask, Probe, Leads and Check.
	Env map[string]string
	// Files are written into {dir} before it starts: their contents by their relative paths. A file that begins with #! is executable.
	// At a restart, a file is written again only if the value of one of its placeholders has changed.
	Files map[string]string
	// Dir is its working directory. Empty: the current directory.
	Dir string
	// View is the URL at which it serves its state. Ask is a command that queries it as its users would and prints the result; it is
	// restarted whenever it exits. With neither, the program prints its state itself.
	View, Ask string
	// Probe is a command that exits with status 0 if the program answers, such as a health check. It runs twice a second, for at most 2 s.
	// With the workload [Writes] and no View, its output is the program's view, in any format.
	Probe string
	// Leads is a command that exits with status 0 while this instance acts as the leader.
	Leads string
	// Works is a regular expression for the lines of its output that only the holder of its lock may print. With Leads or Works, every
	// scenario has a rival, and the lock is found in the traffic of the two. A workload with one lock says where it is. A standby need not
	// keep the keys or watches that only the leader had.
	Works string
	// Check is a command that exits with status 0 if the state is right. It is run like [Candidate.Check], and its placeholders give it the
	// control client's endpoints. With several instances, it has to pass for one of them.
	Check string
	// Workloads are the workloads that it supports, the default first.
	Workloads []*Workload `json:"-"`
	// Kinds are the kinds of facts that it shows. Empty: all of the workload's kinds. [NoKind] alone: none, since it only holds locks.
	Kinds []string
	// Poll is how often it reads, if it polls instead of watching. Zero: it watches.
	Poll time.Duration
	// OneEndpoint means that it uses a single endpoint per cluster, as in [Candidate].
	OneEndpoint bool
	// HAProxy starts the haproxy on the PATH between each instance and each cluster, with the configuration of docs/failover.md. Its
	// address is then the program's only endpoint. It does not work with Kubernetes.
	HAProxy bool
	// Within are limits that it promises, as in [Candidate].
	Within Limits
	// Ready is how long it may take after starting to show data from every cluster. Zero: 30 s plus two polls.
	Ready time.Duration
	// End is how long it may take to exit after SIGTERM. Then it is killed, along with everything it started. Zero: 10 s.
	End time.Duration
	// Restart allows it to exit during a fault on its clusters or itself, like a controller that has lost its lease. It is then restarted,
	// as a kubelet would: immediately, then after 10 s, doubling up to 5 min. The delay resets after 10 min of running, and the endpoints
	// keep their order. False: any unrequested exit is a failure.
	Restart bool
	// Kubernetes marks it as a Kubernetes controller. It gets its own API server on cluster alpha, through {kubeconfig} in its command and
	// the KUBECONFIG variable, and it may exit by itself. See docs/kubernetes.md.
	Kubernetes bool
	// APIServer is the path of kube-apiserver. Empty: it is looked up in KUBEBUILDER_ASSETS, then in PATH. CRDs is a folder with the custom
	// resource definitions that the controller needs.
	APIServer, CRDs string
	// AnyReplica are the objects that any replica of the controller may change, leader or not, such as "ConfigMap default/heartbeat-*".
	AnyReplica []string
	// Setup is a command that prepares etcd once in each run, after the workload's keys are loaded and before any fault. It gets Env and
	// the placeholders of the first instance, with the control client's endpoints. It must exit with status 0 within two minutes, or
	// within Ready if that is longer. Its keys get updates only if the workload has them too.
	Setup string
	// Job marks a program that does its work and exits, such as a migration. Only scenarios with trials apply to it. Ready is then how long
	// it may take without a fault (zero: five minutes), and Workloads may be empty. See docs/jobs.md.
	Job bool
}

// NoKind is the Exec.Kinds entry for a program that shows no facts.
const NoKind = "none"

// maxReady limits the time to start, so that the deadlines that include it cannot overflow.
const maxReady = 365 * 24 * time.Hour

// Candidate describes the program as a client under test.
func (e Exec) Candidate() Candidate {
	if e.Job {
		e = e.withJobDefaults()
	}

	p := program.ExecOf(e)
	p.Restart = e.Restart || e.Kubernetes
	p.Ready, p.End = cmp.Or(e.Ready, program.DefaultReady+2*e.Poll), cmp.Or(e.End, 10*time.Second)
	p.Ready = min(p.Ready, maxReady)
	c := Candidate{
		Name:    cmp.Or(e.Name, program.NameOf(redact.Hide(e.Command)), "the one at "+redact.Hide(e.View)),
		Summary: "A program in a separate process.",
		New: func(Setup) (Manager, error) {
			return nil, errors.New("a program is not an in-process Manager: a run starts it itself")
		},
		Workloads: e.Workloads,
		Kinds:     e.Kinds,
		Within:    e.Within,
		// The TTL of its leases is read from etcd.
		Timing:        func(bound.Manager) bound.Manager { return bound.Manager{Poll: e.Poll} },
		NoCredentials: p.HasFixedClusters(),
		OneEndpoint:   e.OneEndpoint,
		readySet:      e.Ready > 0,
		exec:          &p,
	}
	if slices.Equal(e.Kinds, []string{NoKind}) {
		c.Kinds, c.noViewReason = nil, "the program shows no facts"
	}
	return c
}

// forClusters returns the candidate as it is in a run with these clusters, whose names are placeholders there.
func (c Candidate) forClusters(clusters []Spec) Candidate {
	if c.exec == nil {
		return c
	}
	var names []string
	for _, s := range clusters {
		names = append(names, s.Name)
	}
	p := c.exec.WithClusters(names...)
	if p.HasFixedClusters() != c.exec.HasFixedClusters() {
		c.NoCredentials = p.HasFixedClusters()
	}
	c.exec = &p
	return c
}

// makeProgramsDir creates the directory for each {dir}, if the candidate needs it. The path of the run's own directory may be too long, and
// its file system may not allow executables.
func (c Candidate) makeProgramsDir() (dir string, release func() error, err error) {
	if !c.kind().Exec.NeedsDir() {
		return "", func() error { return nil }, nil
	}
	return MakeDir(program.DirParent())
}

// ManagerProcess is a manager's process, as a target for faults. For its methods: go doc harness/internal/client/managers.Process
type ManagerProcess = managers.Process

// Process is [ManagerProcess].
//
// Deprecated: package process is an engine.
type Process = ManagerProcess

// Process returns the process of the manager with this number. It fails for an in-process manager, which cannot be stopped separately.
func (w *World) Process(manager int) (*ManagerProcess, error) { return w.managers.Process(manager) }

// defaultJobLength is how long a job may take without a fault.
const defaultJobLength = 5 * time.Minute

func (c Candidate) isJob() bool { return c.exec != nil && c.exec.Job }

func (e Exec) withJobDefaults() Exec {
	e.Kinds = []string{NoKind}
	e.Ready = cmp.Or(e.Ready, defaultJobLength)
	if len(e.Workloads) == 0 {
		e.Workloads = []*Workload{Keys(nil)}
	}

	return e
}
