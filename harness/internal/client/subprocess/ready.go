package subprocess

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
)

// DefaultReady is how long a program may take to start, unless the user says otherwise.
const DefaultReady = 30 * time.Second

// EarlyExitError means that the program exited before it was ready.
type EarlyExitError struct{ status string }

func (e *EarlyExitError) Error() string { return "the program exited before it was ready: " + e.status }

// HasReported reports whether the program has ever shown a view.
func (p *Program) HasReported() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.everReported
}

// WasRunning reports whether an externally started program already showed data from ClusterName in its first answer. If the probe serves as
// the view, any successful probe is enough, because a probe only succeeds if it shows the value.
func (p *Program) WasRunning() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ProbeView {
		return p.probes.everSucceeded
	}
	return p.everReported && !p.startedLate
}

// missing returns the clusters from which the program has shown no data. The caller holds the program's mu.
func (l *Launch) missing() []cluster.Target {
	return slices.DeleteFunc(slices.Clone(l.targets), func(t cluster.Target) bool { return l.program.hasData(t.Cluster) })
}

// HasData reports whether the program has shown data from each cluster.
func (l *Launch) HasData() bool {
	l.program.mu.Lock()
	defer l.program.mu.Unlock()
	return len(l.missing()) == 0
}

// AwaitReport blocks until HasData may have changed, or ctx ends. An error means that the program will never show data.
func (l *Launch) AwaitReport(ctx context.Context) error {
	p := l.program
	p.mu.Lock()
	changed, reportErr := p.changed, p.reportErr
	p.mu.Unlock()
	if reportErr != nil && p.Exec.View == "" { // a program that printed an invalid view would only repeat it
		return reportErr
	}
	select {
	case <-changed:
	case <-time.After(p.Run.Timing().Observe): // HasData also depends on how much time has passed
	case <-ctx.Done():
	case <-l.ended:
		return &EarlyExitError{p.DescribeExit()}
	}
	return nil
}

// NoDataError returns an error that describes which data the program did not show within Exec.Ready, or nil if no data is missing. suffix
// is appended to the message "the program has shown no view of ...".
func (l *Launch) NoDataError(suffix string) error {
	p := l.program
	p.mu.Lock()
	missing, reportErr, process, other := l.missing(), p.reportErr, p.process, p.otherLease
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(p.reports)), func(name string) bool {
		return slices.ContainsFunc(l.targets, func(t cluster.Target) bool { return t.Cluster == name })
	})
	p.mu.Unlock()
	if len(missing) == 0 {
		return nil
	}
	why := fmt.Errorf("the program has shown no view of %s within %v%s", missing[0].Cluster, p.Exec.Ready, suffix)
	if _, reported := p.lastReport(missing[0].Cluster); reported && !cluster.HasConstantValues(p.Workload) {
		names := "--write"
		if p.ClusterName != "" { // on an external cluster, the harness does not write the keys
			names = "--watches"
		}
		why = fmt.Errorf("the program has shown none of the keys that are written to %s, below %s, within %v: name others with %s",
			missing[0].Cluster, strings.Join(p.Workload.Prefixes, " and "), p.Exec.Ready, names)
	}
	if len(others) > 0 {
		why = fmt.Errorf("%w, only of %s", why, strings.Join(others, ", "))
	}
	switch {
	case p.Server == nil || p.Exec.View+p.Exec.Ask != "":
	case other != "":
		why = fmt.Errorf("the controller elects its leader with lease:%s, which --owns does not name", leaseName(other))
	default:
		why = fmt.Errorf("the controller requested no Lease object within %v: is leader election on?", p.Exec.Ready)
	}
	if reportErr != nil {
		why = fmt.Errorf("%w: %w", why, reportErr)
	}
	if process != nil || p.Exec.Ask != "" {
		return errors.New(p.Describe(why.Error()))
	}
	return why
}
