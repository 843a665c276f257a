package managers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/harness/internal/client/subprocess"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// CheckFunc is the user's check of one cluster, as Go code.
type CheckFunc = func(ctx context.Context, cluster string, client *clientv3.Client) error

// Check is the user's own invariant: a function, the command of a program, or both.
type Check struct {
	first    *Manager // the running manager with the lowest number
	function CheckFunc
	targets  []cluster.Target
	commands []*subprocess.Checker // one for each instance
}

// NewCheck prepares the check of the managers that run now. function may be nil. It returns a [runstate.SkipError] if the check cannot work
// in this run. The caller closes the check.
func (g *Group) NewCheck(function CheckFunc) (*Check, error) {
	running := g.Running()
	if len(running) == 0 {
		return nil, runstate.SkipError("the scenario has closed the client")
	}
	check := &Check{first: running[0], function: function}
	for _, c := range g.Clusters {
		t, err := g.ControlTarget(c, check.first.Number)
		if err != nil {
			return nil, err
		}
		check.targets = append(check.targets, t)
	}
	for _, m := range running {
		if g.Kind.Exec.Check != "" {
			command, err := m.client.newChecker(check.targets)
			if err != nil {
				return nil, err // the earlier checkers have started no process yet, so none needs closing
			}
			check.commands = append(check.commands, command)
		}
	}
	return check, nil
}

// ControlTarget returns a target with the running members and the current credentials, over the control client's connections. Requests that
// are sent through it are not recorded.
func (g *Group) ControlTarget(c *cluster.Cluster, manager int) (t cluster.Target, err error) {
	t.Cluster, t.DialOptions, t.Logger = c.Name(), cluster.Servers(c).DialOptions(-manager), zap.NewNop()
	for _, member := range c.Members() {
		if member.Status().Up {
			t.Endpoints = append(t.Endpoints, member.Endpoint())
		}
	}
	t.Username, t.Password = cluster.Login(c)
	if c.Certificates() != nil {
		t.TLS = c.Certificates().Client()
		if g.Kind.Separate {
			t.Files[0], t.Files[1], t.Files[2], err = c.Certificates().ClientFiles()
		}
	}
	return t, err
}

// Run runs the check once. The function has to pass for each cluster, and the command for one instance, since a standby may not answer.
func (c *Check) Run(ctx context.Context) (result subprocess.CheckResult) {
	defer func() { c.first.group.CheckFailure = result.Failure }()
	for i, t := range c.targets {
		if c.function != nil && c.first.Has(c.first.group.Clusters[i]) {
			if result = c.call(ctx, t); result.Failure != "" {
				return result
			}
		}
	}
	var failures []string
	for _, command := range c.commands {
		r := command.Run(ctx)
		if r.Failure == "" || r.Broken {
			return r
		}
		if result.Unfinished = result.Unfinished || r.Unfinished; !slices.Contains(failures, r.Failure) {
			failures = append(failures, r.Failure)
		}
	}
	result.Failure = strings.Join(failures, "\nfor another instance: ")
	return result
}

// call calls the check function for one cluster. The function may query the manager, so the manager's requests during the call count
// neither towards its request rate, nor as polls.
func (c *Check) call(ctx context.Context, t cluster.Target) subprocess.CheckResult {
	ctx, cancel := context.WithTimeout(ctx, subprocess.CheckTimeout)
	defer cancel()
	config := t.Config
	config.Context = ctx
	client, err := clientv3.New(config)
	if err != nil {
		return subprocess.CheckResult{Failure: fmt.Sprintf("connect to %s: %v", t.Cluster, err), Unfinished: true}
	}
	defer client.Close()
	m := c.first
	setProbing := func(on bool) { m.Recorder.UpdateDeliveryLog(t.Cluster, func(l *delivery.Log) { l.SetProbing(on) }) }
	answered := m.Recorder.Prompt()
	setProbing(true)
	err = runstate.Catch(func() error { return c.function(ctx, t.Cluster, client) })
	setProbing(false)
	answered(m.run.Timing().Heartbeat)
	switch _, panicked := errors.AsType[runstate.PanicError](err); {
	case err == nil:
		return subprocess.CheckResult{}
	case ctx.Err() != nil:
		return subprocess.CheckResult{Failure: fmt.Sprintf("%s: no answer within %v", t.Cluster, subprocess.CheckTimeout), Unfinished: true}
	default:
		return subprocess.CheckResult{Failure: t.Cluster + ": " + format.Error(err.Error()), Broken: panicked}
	}
}

// Close blocks until the check's processes have ended.
func (c *Check) Close() {
	for _, command := range c.commands {
		command.Close()
	}
}

// CatchUpPeriod returns when the last fault ended, and until when a manager may still be catching up with its work. Catching up takes
// longer than getting a fresh view. A lock may have to change hands, and a retry with exponential backoff may wait for as long as the fault
// lasted.
func CatchUpPeriod(r *record.Record) (from, to time.Duration) {
	from, length := r.ManagerStart, max(r.Bounds().Overtime(), r.Bounds().Takeover())
	for _, f := range r.Faults {
		from, length = max(from, r.Ended(f.To)), max(length, r.Ended(f.To)-f.From)
	}
	to = from + length
	for _, m := range append(slices.Clip(r.Others), r) {
		for _, c := range r.Clusters {
			to = max(to, m.Deadline(c.Name, r.End))
		}
	}
	return from, to
}
