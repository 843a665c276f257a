package program

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/guardian"
	"github.com/stormwatch/stormwatch/harness/internal/observe"
	"github.com/stormwatch/stormwatch/harness/internal/run"
	"github.com/stormwatch/stormwatch/harness/internal/shown"
	"github.com/stormwatch/stormwatch/harness/internal/views"
	"github.com/stormwatch/stormwatch/harness/record"
)

// heard is the program's report on a cluster.
type heard struct {
	view  observe.View
	owns  []observe.Claim
	keeps []string
	at    time.Time
	since time.Time // when it first reported on the cluster
}

// mostNotes is how many lines of a program's log are recorded.
const mostNotes = 1000

// line processes a line of the program's output: a view, or a line of its log.
func (p *Program) line(text string) {
	if len(text) == guardian.MaxLineLen && strings.HasPrefix(text, "{") {
		p.misled(fmt.Errorf("the program printed a line longer than the view limit of %d MiB: %s", guardian.MaxLineLen>>20,
			shown.Value(p.secrets.Excerpt(text, 0, headLength))))
		return
	}
	if !views.IsView(text) {
		p.log(text)
		return
	}
	p.mu.Lock()
	p.speaks = true
	p.mu.Unlock()
	said, err := views.Read(strings.NewReader(text))
	p.take(said, err)
	if err != nil {
		p.misled(err)
	}
}

// misled ends the run because of an invalid report. An externally started program is exempt, since it may be fixed during the run.
func (p *Program) misled(err error) {
	if p.Exec.Command != "" {
		p.Run.Break(run.Usage(p.secrets.HideError(err)))
	}
}

// take stores the program's report. If it does not answer, its previous view stays valid, with unknown health.
func (p *Program) take(all views.Views, err error) {
	p.taking.Lock()
	defer p.taking.Unlock()
	p.mu.Lock()
	before := p.said
	p.mu.Unlock()
	now := map[string]heard{}
	for _, c := range all.Clusters {
		if err != nil {
			break
		}
		if p.Only != "" && len(all.Clusters) == 1 {
			c.Cluster = p.Only
		}
		if now[c.Cluster], err = p.hear(c, before[c.Cluster]); err != nil {
			p.misled(err)
		}
	}
	err = p.secrets.HideError(err)
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil {
		for cluster, said := range p.said {
			said.view.Err, said.view.Health = same(said.view.Err, err), record.SaysNothing
			now[cluster] = said
		}
	}
	if p.said, p.wrong = now, err; err == nil {
		p.right, p.spoke = time.Now(), true
	}
	p.owned = p.owned || p.owns()
	maps.DeleteFunc(p.before, func(cluster string, _ heard) bool { return p.showsSomething(cluster) })
	close(p.changed)
	p.changed = make(chan struct{})
}

// owns reports whether the program says that it owns something. The caller holds p.mu.
func (p *Program) owns() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(p.said)), func(said heard) bool { return len(said.owns) > 0 })
}

// LetGo reports whether the program has owned something, and owns nothing any more.
func (p *Program) LetGo() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.owned && !p.owns()
}

// hear converts the program's report on a cluster to the harness's form, given the previous report.
func (p *Program) hear(c views.Cluster, before heard) (heard, error) {
	w := p.Workload
	now := heard{view: observe.View{Revision: c.Revision}, keeps: c.Keeps, at: time.Now()}
	now.since = cmp.Or(before.since, now.at)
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
		now.view.Err = same(before.view.Err, errors.New(p.secrets.Hide(c.Error)))
	}
	for _, name := range c.Owns {
		i := slices.IndexFunc(w.Things, func(t cluster.Thing) bool { return t.Subject.Name == name })
		if i < 0 {
			var names []string
			for _, t := range w.Things {
				names = append(names, t.Subject.Name)
			}
			return before, fmt.Errorf("the program says that it owns %q in %s; it can only own %q", name, c.Cluster, names)
		}
		// The harness finds the owner's key and lease under this prefix.
		now.owns = append(now.owns, observe.Claim{Thing: w.Things[i].Subject, Key: w.Things[i].Prefix})
	}
	return now, nil
}

// hideValues hides the values of the workload's keys that a program shows as facts. The workload's own facts stay, since checks compare
// them.
func (p *Program) hideValues(facts map[record.Subject]string) {
	for subject, value := range facts {
		if _, loaded := p.Workload.Keys[subject.Name]; loaded && len(p.Workload.Facts(map[string]string{subject.Name: value})) == 0 {
			facts[subject] = p.secrets.Hide(value)
		}
	}
}

// same returns the previous error if the new one has the same text, so that it does not count as new.
func same(before, now error) error {
	if before != nil && before.Error() == now.Error() {
		return before
	}
	return now
}

// showsSomething reports whether the program has shown data from a cluster that can be judged: facts, or else what it owns or keeps. In the
// latter case, facts still have the startup time to appear. The caller holds p.mu.
func (p *Program) showsSomething(cluster string) bool {
	said, ok := p.said[cluster]
	w := p.Workload
	p.mirrors = p.mirrors || len(said.view.Facts) > 0
	switch {
	case len(said.view.Facts) > 0, p.ProbeView && (len(w.Things) == 0 || p.Exec.ShowsWork()):
		return true
	case len(w.Kinds) > 0 && !p.NoFacts.Load() && !p.ProbeView:
		return !p.mirrors && len(said.owns)+len(said.keeps)+len(p.grants) > 0 && time.Since(said.since) > p.Run.Bounds().Start(1)
	case len(w.Things) > 0:
		return ok // it may be waiting for another owner
	}
	return len(said.keeps) > 0
}

// Unheard returns how long the program has failed to give a valid answer.
func (p *Program) Unheard() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.wrong == nil {
		return 0
	}
	return time.Since(p.right)
}

// Wrong returns the error of its latest report.
func (p *Program) Wrong() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.wrong
}

func (p *Program) heard(cluster string) (heard, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	said, ok := p.said[cluster]
	return said, ok
}

// View returns what the program last showed.
func (p *Program) View(cluster string) (observe.View, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ProbeView {
		return observe.View{Facts: p.probes.facts}, true
	}
	if said, ok := p.before[cluster]; ok {
		return said.view, true
	}
	said, ok := p.said[cluster]
	return said.view, ok
}

// Claims returns what the program last reported owning, and how long it has been silent. A program that prints its views never counts as
// silent, since it need only print changes.
func (p *Program) Claims(cluster string) (owns []observe.Claim, silent time.Duration) {
	if p.Exec.Leads != "" {
		return p.leadsClaims()
	}
	said, ok := p.heard(cluster)
	if ok && p.Exec.Ask+p.Exec.View != "" {
		silent = time.Since(said.at)
	}
	return said.owns, silent
}

// OwnKeys returns the keys that the program last reported keeping.
func (p *Program) OwnKeys(cluster string) []string {
	said, _ := p.heard(cluster)
	return said.keeps
}
