package program

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/stormwatch/stormwatch/harness/internal/client/haproxy"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/proxy"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/proc"
)

// balancerDoors is implemented by engines that can give a load balancer its own endpoints; see [proxy.BalancerEndpoints].
type balancerDoors interface {
	BalancerDoors(manager int, onBypass func()) proxy.BalancerFunc
}

// balancer is the HAProxy between a program and a cluster. It keeps its address and runs until the end of the run, whatever happens to the
// program.
type balancer struct {
	manager *programClient
	cluster *cluster.Cluster
	doors   proxy.BalancerFunc
	options haproxy.Options
	stop    func() // nil before the first start
}

// balancedTarget returns a copy of t whose only endpoint is the manager's HAProxy, which forwards to the members of t.
func (p *programClient) balancedTarget(c *cluster.Cluster, t cluster.Target) (cluster.Target, error) {
	b := p.balancers[c]
	if b == nil {
		var err error
		if b, err = newBalancer(p, c, len(p.balancers)); err != nil {
			return t, err
		}
		p.balancers[c] = b
	}
	scheme := "http"
	if t.TLS != nil {
		scheme = "https"
	}
	t.Endpoints = []string{fmt.Sprintf("%s://127.0.0.1:%d", scheme, b.options.Port)}
	return t, b.apply(t)
}

func newBalancer(m *programClient, c *cluster.Cluster, index int) (*balancer, error) {
	servers, ok := cluster.Servers(c).(balancerDoors)
	if !ok {
		return nil, runstate.Usage(fmt.Errorf("HAProxy needs the engine embedded or process; this one is %s", m.run.Engine))
	}
	ports, err := proc.FreePorts(2)
	if err != nil {
		return nil, err
	}
	name := fmt.Sprintf("haproxy-%d-%s", m.Number, c.Name())
	dir := filepath.Join(m.run.ProgramsDir, fmt.Sprintf("haproxy-%d-%d", m.Number, index))
	b := &balancer{manager: m, cluster: c, doors: servers.BalancerDoors(m.Number, sync.OnceFunc(m.recordBypass))}
	b.options = haproxy.Options{Dir: dir, Port: ports[0], CheckPort: ports[1], Log: m.run.Logs.Lines(name), OnChange: b.noteChange}
	return b, os.Mkdir(dir, 0o700)
}

// apply starts HAProxy in front of the members of t. If HAProxy is already running with other members or another CA, apply restarts it, as
// an operator would.
func (b *balancer) apply(t cluster.Target) error {
	o, m := b.options, b.manager
	o.Members, o.Certificate, o.Key, o.CA = nil, t.Files[0], t.Files[1], t.Files[2]
	for _, name := range slices.Sorted(slices.Values(t.Members)) {
		traffic, checks, err := b.doors(name)
		if err != nil {
			return err
		}
		o.Members = append(o.Members, haproxy.Member{Name: name, Traffic: traffic, Checks: checks})
	}
	first := b.stop == nil
	if !first {
		if slices.Equal(o.Members, b.options.Members) && o.CA == b.options.CA {
			return nil
		}
		b.stop()
	}
	process, err := haproxy.Start(m.run.Context, o)
	if err != nil {
		return err
	}
	b.options, b.stop = o, b.supervise(process)
	if on := m.group.Placement[b.cluster]; first && m.Number == 1 && on != nil {
		// Until the program is ready, only the member on which it is placed accepts connections. Keep HAProxy away from the others.
		for _, other := range o.Members {
			if other.Name != on.Name() {
				if err := process.MarkDown(other.Name); err != nil {
					return fmt.Errorf("place HAProxy on %s: %w", on, err)
				}
			}
		}
	}
	return nil
}

// supervise kills HAProxy when stop is called or the run ends. If HAProxy exits earlier, the run is invalid and the program gets no
// verdict.
func (b *balancer) supervise(process *haproxy.Process) (stop func()) {
	r := b.manager.run
	ctx, cancel := context.WithCancel(r.Context)
	r.Go(func(context.Context) {
		select {
		case <-process.Ended():
			r.Invalidate(process.ExitError())
		case <-ctx.Done():
		}
		process.Kill()
	})
	return func() { cancel(); <-process.Ended() }
}

func (b *balancer) noteChange(member string, used bool) {
	what := "stops using %s/%s, and closes its connections"
	if used {
		what = "uses %s/%s again"
	}
	b.manager.run.Note("HAProxy %d "+what, b.manager.Number, b.cluster.Name(), member)
}

// recordBypass records that the program has connected to a member directly.
func (p *programClient) recordBypass() {
	e := runstate.NewRequirement(runstate.Start, "", record.Skipped, "%s", BypassMessage)
	e.Rule = rule.Untested
	p.Recorder.AddRequirement(e)
}

// BypassMessage explains why a program that connected to etcd around HAProxy was not tested. Reports print it after the words "not tested".
const BypassMessage = "the program behind HAProxy, since it bypassed it and connected to addresses from etcd's member list; " +
	"turn off its sync of endpoints"
