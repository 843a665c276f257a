package subprocess

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/client/observe"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
	"github.com/stormwatch/stormwatch/internal/proc"
	"github.com/stormwatch/stormwatch/internal/text"
)

// report is what the program last reported about one cluster.
type report struct {
	view    observe.Sample
	claims  []observe.Claim
	ownKeys []string
	at      time.Time
	since   time.Time // when the program first reported on the cluster
}

// maxNotes is how many lines of a program's log are recorded.
const maxNotes = 1000

// handleLine processes a line of the program's output: a view, or a line of its log.
func (p *Program) handleLine(line string) {
	if len(line) == proc.MaxLineLen && strings.HasPrefix(line, "{") {
		p.rejectReport(fmt.Errorf("the program printed a line longer than the view limit of %d MiB: %s", proc.MaxLineLen>>20,
			format.Value(p.secrets.Excerpt(line, 0, headLength))))
		return
	}
	if line = text.WithoutEscapes(line); !observe.IsReport(line) {
		p.log(line)
		return
	}
	p.mu.Lock()
	p.printsViews = true
	p.mu.Unlock()
	parsed, err := observe.ReadReport(strings.NewReader(line))
	p.storeReport(parsed, err)
	if err != nil {
		p.rejectReport(err)
	}
}

// rejectReport ends the run with a usage error because of an invalid report. It does nothing if the harness did not start the program,
// since the user may fix that program during the run.
func (p *Program) rejectReport(err error) {
	if p.Exec.Command != "" {
		p.Run.Invalidate(runstate.Usage(p.secrets.HideError(err)))
	}
}

// storeReport stores the views that the program has reported. If err is not nil, the previous views are kept, with that error and unknown
// health.
func (p *Program) storeReport(all observe.Report, err error) {
	p.reportMu.Lock()
	defer p.reportMu.Unlock()
	p.mu.Lock()
	before := p.reports
	p.mu.Unlock()
	now := map[string]report{}
	for _, c := range all.Clusters {
		if err != nil {
			break
		}
		if p.ClusterName != "" && len(all.Clusters) == 1 {
			c.Cluster = p.ClusterName
		}
		if now[c.Cluster], err = p.convertReport(c, before[c.Cluster]); err != nil {
			p.rejectReport(err)
		}
	}
	err = p.secrets.HideError(err)
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil {
		for cluster, r := range p.reports {
			r.view.Err, r.view.Health = dedupError(r.view.Err, err), record.SaysNothing
			now[cluster] = r
		}
	}
	p.reports = now
	p.reportErr = err
	if !p.everReported && !p.hasData(p.ClusterName) {
		p.startedLate = true
	}
	if err == nil {
		p.lastValid, p.everReported = time.Now(), true
	}
	p.hasOwned = p.hasOwned || p.holdsLock()
	maps.DeleteFunc(p.oldReports, func(cluster string, _ report) bool { return p.hasData(cluster) })
	select {
	case p.changed <- struct{}{}:
	default:
	}
}

// holdsLock reports whether the program's latest report claims a lock. The caller holds p.mu.
func (p *Program) holdsLock() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(p.reports)), func(r report) bool { return len(r.claims) > 0 })
}

// HasReleased reports whether the program claimed a lock earlier, and claims none now.
func (p *Program) HasReleased() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.hasOwned && !p.holdsLock()
}

// convertReport converts the program's report on a cluster to the harness's form, given the previous report.
func (p *Program) convertReport(c observe.ClusterReport, before report) (report, error) {
	w := p.Workload
	now := report{view: observe.Sample{Revision: c.Revision}, ownKeys: c.Keeps, at: time.Now()}
	now.since = cmp.Or(before.since, now.at)
	p.dropSetupKeys(c)
	facts, err := c.Known(w.Kinds, func(keys map[string]string) map[record.Subject]string { return w.Facts(keys) })
	if err != nil {
		return before, err
	}
	if c.Keys == nil {
		p.hideValues(facts)
	}
	if now.view.Facts = facts; facts == nil {
		now.view.Facts = before.view.Facts
	}
	switch {
	case c.Healthy == nil:
	case *c.Healthy:
		now.view.Health = record.SaysUpToDate
	default:
		now.view.Health = record.SaysOutOfDate
	}
	if c.Error != "" {
		now.view.Err = dedupError(before.view.Err, errors.New(p.secrets.Hide(c.Error)))
	}
	for _, name := range c.Owns {
		i := slices.IndexFunc(w.Locks, func(t cluster.Lock) bool { return t.Subject.Name == name })
		if i < 0 {
			var names []string
			for _, t := range w.Locks {
				names = append(names, t.Subject.Name)
			}
			return before, fmt.Errorf("the program says that it owns %q in %s; it can only own %q", name, c.Cluster, names)
		}
		// The harness finds the owner's key and lease under this prefix.
		now.claims = append(now.claims, observe.Claim{Lock: w.Locks[i].Subject, Key: w.Locks[i].Prefix})
	}
	return now, nil
}

// dropSetupKeys removes from a view the keys that the setup command wrote. The workload has no commits for these keys, so the checks would
// report their values as invented, and the values may be secrets.
func (p *Program) dropSetupKeys(view observe.ClusterReport) {
	for _, c := range p.Clusters {
		if c.Name() != view.Cluster {
			continue
		}
		maps.DeleteFunc(view.Keys, func(key, _ string) bool { return cluster.IsSetupKey(c, key) })
		for kind, facts := range view.Facts {
			maps.DeleteFunc(facts, func(name, _ string) bool { return cluster.IsSetupEntry(c, record.Subject{Kind: kind, Name: name}) })
		}
	}
}

// hideValues removes secrets from the facts that show the values of keys in Workload.Keys. It leaves alone the keys from which the workload
// derives facts, because the checks compare those values.
func (p *Program) hideValues(facts map[record.Subject]string) {
	for subject, value := range facts {
		if _, loaded := p.Workload.Keys[subject.Name]; loaded && len(p.Workload.Facts(map[string]string{subject.Name: value})) == 0 {
			facts[subject] = p.secrets.Hide(value)
		}
	}
}

// dedupError returns the previous error if the new one has the same text, so that it does not count as new.
func dedupError(before, now error) error {
	if before != nil && before.Error() == now.Error() {
		return before
	}
	return now
}

// hasData reports whether the program has shown enough of a cluster to be judged: entries of its view, or else locks or own keys. If
// entries are expected, locks and own keys suffice only after the entries have had the startup bound to appear. The caller holds p.mu.
func (p *Program) hasData(cluster string) bool {
	r, ok := p.reports[cluster]
	w := p.Workload
	p.hasFacts = p.hasFacts || len(r.view.Facts) > 0
	switch {
	case len(r.view.Facts) > 0, p.ProbeView && (len(w.Locks) == 0 || p.Exec.ShowsWork()):
		return true
	case len(w.Kinds) > 0 && !p.NoFacts.Load() && !p.ProbeView:
		return !p.hasFacts && len(r.claims)+len(r.ownKeys)+len(p.grants) > 0 && time.Since(r.since) > p.Run.Bounds().Start(1)
	case len(w.Locks) > 0:
		return ok // any report suffices, since a standby holds no lock
	}
	return len(r.ownKeys) > 0
}

// SilentFor returns how long the program has failed to give a valid answer.
func (p *Program) SilentFor() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.reportErr == nil {
		return 0
	}
	return time.Since(p.lastValid)
}

// ReportErr returns the error of the program's latest report, or nil if that report was valid.
func (p *Program) ReportErr() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.reportErr
}

func (p *Program) lastReport(cluster string) (report, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r, ok := p.reports[cluster]
	return r, ok
}

// View returns what the program last showed.
func (p *Program) View(cluster string) (observe.Sample, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ProbeView {
		return observe.Sample{Facts: p.probes.facts}, true
	}
	if r, ok := p.oldReports[cluster]; ok {
		return r.view, true
	}
	r, ok := p.reports[cluster]
	return r.view, ok
}

// Claims returns the locks that the program last claimed, and the age of that report. The age is zero for a program that prints its views,
// since it only has to print changes.
func (p *Program) Claims(cluster string) (owns []observe.Claim, silent time.Duration) {
	if p.Exec.Leads != "" {
		return p.leadsClaims()
	}
	r, ok := p.lastReport(cluster)
	if ok && p.Exec.Ask+p.Exec.View != "" {
		silent = time.Since(r.at)
	}
	return r.claims, silent
}

// OwnKeys returns the keys that the program last listed as its own, such as its registration.
func (p *Program) OwnKeys(cluster string) []string {
	r, _ := p.lastReport(cluster)
	return r.ownKeys
}
