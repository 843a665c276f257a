package program

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/cluster"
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

// viewOptional reports whether the program may be judged by what etcd tells it. An owner must still show when it leads.
func (p *Program) viewOptional() bool {
	if p.HasReported() {
		return p.ReadyWithoutView != nil && cluster.HasConstantValues(p.Workload)
	}
	return p.ReadyWithoutView != nil && p.Exec.View == "" && (len(p.Workload.Things) == 0 || p.Exec.ShowsWork())
}

// explainMissingView extends a missing-view error with why the program cannot be judged by its etcd traffic either.
func (p *Program) explainMissingView(err error) error {
	switch {
	case p.viewOptional():
		return fmt.Errorf("%w, and cannot be judged without one: %s", err, p.NotJudgedReason())
	case p.ReadyWithoutView != nil && !p.HasReported() && len(p.Workload.Things) > 0:
		return fmt.Errorf("%w: --owns needs --leads or --works, or a view that says what it owns", err)
	}
	return err
}

// awaitReady blocks until the program has shown data from each cluster, or can be judged without a view.
func (p *Program) awaitReady(ctx context.Context, ended <-chan struct{}, targets []cluster.Target, started time.Duration) error {
	for {
		p.mu.Lock()
		missing := slices.DeleteFunc(slices.Clone(targets), func(t cluster.Target) bool { return p.hasData(t.Cluster) })
		changed, reportErr, process, other := p.changed, p.reportErr, p.process, p.otherLease
		others := slices.DeleteFunc(slices.Sorted(maps.Keys(p.reports)), func(name string) bool {
			return slices.ContainsFunc(targets, func(t cluster.Target) bool { return t.Cluster == name })
		})
		p.mu.Unlock()
		switch {
		case len(missing) == 0 || p.viewOptional() && p.ReadyWithoutView(started, false):
			return nil
		case reportErr != nil && p.Exec.View == "": // it printed a bad view, and will do so again
			return reportErr
		}
		select {
		case <-changed:
		case <-time.After(p.Run.Timing().Observe): // what it has said may be enough by then
		case <-ended:
			return &EarlyExitError{p.describe(process.ExitStatus())}
		case <-ctx.Done():
			if p.viewOptional() && p.ReadyWithoutView(started, true) {
				return nil
			}
			why := p.explainMissingView(fmt.Errorf("the program has shown no view of %s within %v", missing[0].Cluster, p.Exec.Ready))
			if _, reported := p.lastReport(missing[0].Cluster); reported && !cluster.HasConstantValues(p.Workload) {
				names := "--write"
				if p.ClusterName != "" { // others write there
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
				return errors.New(p.describe(why.Error()))
			}
			return why
		}
	}
}
