package subprocess

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/judge/check"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/text"
)

// Monitor replaces the recorder on an external cluster. It receives the results of probes, and reports how often a key has been written and
// whether it is currently deleted.
type Monitor interface {
	Probe(record.Probe)
	Written(cluster.Template) (writes int, deleted bool)
}

// probeState is what the probes of an instance have found.
type probeState struct {
	succeeded     bool          // a probe has succeeded since the instance was last started
	everSucceeded bool          // a probe has succeeded, possibly before a restart
	last          result        // the latest probe
	facts         cluster.Facts // the values that the output showed last; the map is never changed
}

// probe runs the user's probe repeatedly until ctx ends. If the probe's output serves as the view, name is the cluster that it shows.
func (p *Program) probe(ctx context.Context, e Exec, name string) {
	onProbe := p.Recorder.Probe
	if p.Monitor != nil {
		onProbe = p.Monitor.Probe
	}
	p.repeat(ctx, e, e.Probe, check.ProbeInterval, func() {}, func(r result) {
		var facts cluster.Facts
		if p.ProbeView {
			facts, r.failure = p.readValues(r, name)
			p.recordListings(r, name)
		}
		onProbe(record.Probe{From: r.from, To: r.to, Error: r.failure, View: p.ProbeView})
		p.mu.Lock()
		defer p.mu.Unlock()
		if r.output = ""; r.failure == "" {
			p.probes.succeeded, p.probes.everSucceeded, p.probes.facts = true, true, facts
		}
		p.probes.last = r
	})
}

// readValues returns the workload's values that appear in a probe's output, or the reason why the probe counts as failed. While a key is
// deleted, the probe may fail or omit that key.
func (p *Program) readValues(r result, name string) (facts cluster.Facts, failure string) {
	if r.status < 0 {
		return nil, r.failure
	}
	values := map[string]string{}
	for _, t := range cluster.Templates(p.Workload) {
		writes, deleted := p.writeCount(t, name)
		value, err := "", error(nil)
		if r.failure == "" {
			value, err = findValue(t, text.WithoutEscapes(r.output), writes+1) // +1 for a write that is not recorded yet
		}
		replaced, own := p.replacedValue(t, name, value, writes+1, r.failure != "")
		switch {
		case err != nil:
			p.rejectReport(err)
			return nil, err.Error()
		case own && replaced == "" && (value != "" || deleted):
		case own && replaced != "":
			values[t.Key] = replaced
		case value != "":
			values[t.Key] = value
		case deleted:
		case r.failure != "":
			return nil, r.failure
		case strings.TrimSpace(r.output) == "":
			return nil, "it printed nothing, instead of the value of " + t.Key
		default:
			return nil, fmt.Sprintf("it printed no value that was written to %s: %s", t.Key, p.excerpt(r.output))
		}
	}
	return p.Workload.Facts(values), ""
}

// recordListings records which values of each key appear in a probe's output. It does nothing on an external cluster, where the harness
// cannot see the program reload its keys.
func (p *Program) recordListings(r result, name string) {
	if p.Monitor != nil {
		return
	}
	for _, t := range cluster.Templates(p.Workload) {
		var list delivery.Listing
		if writes, _ := p.writeCount(t, name); r.failure == "" {
			list = findListing(t, text.WithoutEscapes(r.output), writes+1)
		}
		list.From, list.To = r.from, r.to
		p.Recorder.UpdateDeliveryLog(name, func(l *delivery.Log) { l.RecordListing(t.Key, list) })
	}
}

// replacedValue handles a probe that shows a value which the program, and not the workload, wrote to the key of t. In that case own is
// true, and replaced is the workload's value to put in the view instead; see [cluster.Replaced]. If the probe failed, only a deletion can
// match.
func (p *Program) replacedValue(t cluster.Template, name, value string, writes int, failed bool) (replaced string, own bool) {
	p.mu.Lock()
	previous := p.probes.facts[t.Subject()]
	p.mu.Unlock()
	shown, show := cluster.RecordedValue(p.Workload, value), func(written string) string {
		if failed {
			return written
		}
		found, _ := findValue(t, written, writes)
		return cluster.RecordedValue(p.Workload, found)
	}
	p.Run.Recorder.Look(func(r *record.Record) {
		replaced, own = cluster.Replaced(r, name, t, shown, previous, show)
		if !own && cluster.CatchesUp(r, name, t, shown, previous, show) {
			replaced, own = previous, true
		}
	})
	return replaced, own
}

// writeCount returns an upper bound on how often a key has been written, and whether it is deleted now.
func (p *Program) writeCount(t cluster.Template, name string) (writes int, deleted bool) {
	if p.Monitor != nil {
		return p.Monitor.Written(t)
	}
	p.Recorder.Look(func(r *record.Record) {
		for _, c := range r.Commits {
			if c.Cluster == name && c.Subject == t.Subject() {
				writes, deleted = writes+1, c.Value == ""
			}
		}
	})
	return writes, deleted
}

// HasPassedProbe reports whether the probe has ever succeeded.
func (p *Program) HasPassedProbe() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.probes.everSucceeded
}

// AwaitProbe blocks until the probe has succeeded. It does not wait for an instance that may be a standby, whose probe may always fail.
func (l *Launch) AwaitProbe(ctx context.Context) error {
	p := l.program
	p.mu.Lock()
	later := p.Number > 1 || p.probes.everSucceeded
	p.mu.Unlock()
	if p.Exec.Probe == "" || later && (len(p.Workload.Locks) > 0 || p.Exec.ShowsWork()) {
		return nil
	}
	for {
		p.mu.Lock()
		state, process := p.probes, p.process
		p.mu.Unlock()
		switch {
		case state.succeeded:
			return nil
		case state.last.cannotRun() && !later:
			return fmt.Errorf("the probe cannot be run: %s", state.last.failure)
		case ctx.Err() == nil:
		case p.Number > 1:
			return nil
		// When the time is up but no probe has finished yet, keep waiting, so that the error can quote the first probe's failure.
		case state.last.failure != "" || p.Run.Check() != nil || l.until.Err() != nil:
			why := fmt.Sprintf("the probe has not succeeded within %v: %s", p.Exec.Ready, cmp.Or(state.last.failure, "it was stopped"))
			if process != nil {
				why = p.Describe(why + "\nthe program is running")
			}
			return errors.New(why)
		}
		select {
		case <-time.After(p.Run.Timing().Observe):
		case <-l.ended:
			return fmt.Errorf("the program exited before its probe succeeded: %s", p.DescribeExit())
		}
	}
}
