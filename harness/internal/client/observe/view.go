// Package observe records what a manager shows for each cluster that it manages: its views, its claims and its own keys.
package observe

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Manager is the observable side of a manager. A nil function means that it lacks the ability.
type Manager struct {
	View func(cluster string) (Sample, bool)
	// Internal means that View is the harness's own code, as for a program. The manager is then not to blame for how long it takes.
	Internal bool
	// Push makes it call f with each new view, see [Observer.Push]. These count as what it shows; the calls of View then only check that
	// the manager answers, and that it does not keep answering with facts that it did not push.
	Push func(f func(cluster string, v Sample))
	// Claims returns what it owns, and how long it has been silent. It is not called if PushClaims makes the manager call f whenever its
	// claims change.
	Claims     func(cluster string) (claims []Claim, silent time.Duration)
	PushClaims func(f func(cluster string, claims []Claim))
	// Do calls f with the label that marks the manager's goroutines.
	Do func(f func())
	// Kinds are the kinds of facts that it shows; others are ignored.
	Kinds []record.Kind
	// Own are facts that it need not show, since they follow from what managers have written.
	Own func() cluster.Facts
	// Ledger exchanges the values that it has written itself for those of the ledger.
	Ledger func(shown, previous cluster.Facts) cluster.Facts
	// HasDefaults means that the result of Ledger may change while the view does not.
	HasDefaults bool
}

// Sample is one observation of what a manager shows of a cluster: a harness.View, a line of a program, or the deliveries so far.
type Sample struct {
	Facts    cluster.Facts
	Revision int64
	Health   record.Said
	Err      error
}

// Observer records every change of what a manager shows of a cluster, and calls View once every Observe.
type Observer struct {
	run       *run.Run
	recorder  *record.Recorder // the manager's
	cluster   string
	manager   Manager
	stop      context.CancelFunc
	callStart atomic.Pointer[time.Time] // when the call of View under way began; nil if none is under way
	keys      *record.Keys              // the result of the last check of the keys; nil before the first

	mu           sync.Mutex
	stopped      bool
	pushed       Sample    // the last view that was pushed
	differsSince time.Time // since when View has differed from the pushed facts; zero while they match
	facts        map[record.Subject]string
	revision     int64
	absent       bool
	health       record.Said
	claims       map[claimID]*openClaim
	err          error
	errAt        time.Duration // when err was last recorded
}

// Begin starts observing a manager, which is about to be given the cluster.
func Begin(r *run.Run, to *record.Recorder, cluster string, m Manager) *Observer {
	o := &Observer{
		run: r, recorder: to, cluster: cluster, manager: m, facts: map[record.Subject]string{}, claims: map[claimID]*openClaim{},
		absent: true,
	}
	var ctx context.Context
	ctx, o.stop = context.WithCancel(r.Context)
	to.Given(cluster)
	// View is called in its own goroutine, since it may block or panic. One that never returns keeps only that goroutine, and is not called
	// again.
	go m.Do(func() { run.Poll(ctx, r.Timing().Observe, o.pollView) })
	r.Go(func(context.Context) { run.Poll(ctx, r.Timing().Election, o.checkAnswered) })
	return o
}

// End stops recording what the manager shows of the cluster.
func (o *Observer) End() {
	o.checkAnswered()
	o.mu.Lock()
	o.recordClaims(nil, o.recorder.Now())
	o.stopped = true
	o.mu.Unlock()
	o.stop()
}

func (o *Observer) ended() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.stopped
}

// Push records a view that the manager pushed.
func (o *Observer) Push(v Sample) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.pushed = v
	o.recordView(v, true)
}

// pollView calls View once and records the answer.
func (o *Observer) pollView() {
	var view Sample
	var ok bool
	began := time.Now()
	o.callStart.Store(&began)
	err := run.Catch(func() error { view, ok = o.manager.View(o.cluster); return nil })
	took := time.Since(began)
	o.callStart.Store(nil)
	o.pollClaims()
	if err != nil {
		o.recordProblem(rule.CallPanicked, true, "View %v", err)
		return
	}
	if limit := o.run.Bounds().Look(); took > limit && o.manager.Internal {
		o.run.ReportDelay(took) // the view is recorded late, so the manager would look slow
	} else if took > limit {
		o.recordProblem(rule.SlowView, false, "View took %v, allowed %v", took, limit)
	}
	o.handleView(view, ok)
	o.recordRepeatedTimeout()
}

// checkAnswered records a problem if View has not answered in time. This is recorded again at intervals, so that the record shows for how
// long no view was seen.
func (o *Observer) checkAnswered() {
	limit := o.run.Bounds().Look()
	if asked := o.callStart.Load(); asked != nil && time.Since(*asked) > limit && !o.manager.Internal {
		o.recordProblem(rule.SlowView, true, "View has not answered after %v, allowed %v", time.Since(*asked), limit)
	}
}

// recordProblem records that View did not answer as it must. unseen says that no view was seen.
func (o *Observer) recordProblem(broken string, unseen bool, format string, args ...any) {
	if !o.ended() {
		o.recorder.Answer(record.Answer{Cluster: o.cluster, Rule: broken, Problem: fmt.Sprintf(format, args...), Unseen: unseen})
	}
}

// handleView records the answer of a call of View. The answer of a manager that pushes may be newer than the last pushed view, since the
// push may still be on its way; so then the pushed view is recorded.
func (o *Observer) handleView(v Sample, ok bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case o.manager.Push == nil || !ok:
		o.recordView(v, ok)
		return
	case o.absent || o.manager.HasDefaults: // otherwise the pushed view was recorded when it came
		o.recordView(o.pushed, true)
	}
	o.compare(v)
}

// compare records a problem if View returns facts that it did not push for longer than calm. The caller holds o.mu.
func (o *Observer) compare(v Sample) {
	switch limit := o.run.Bounds().Calm(); {
	case equalFacts(v.Facts, o.pushed.Facts):
		o.differsSince = time.Time{}
	case o.differsSince.IsZero():
		o.differsSince = time.Now()
	case time.Since(o.differsSince) > limit:
		o.differsSince = time.Now()
		o.recorder.Answer(record.Answer{
			Cluster: o.cluster, Rule: rule.ViewNotPushed, Problem: fmt.Sprintf("View has differed from the pushed facts for %v", limit),
		})
	}
}

// recordView records the difference between a view and the one before. The caller holds o.mu.
func (o *Observer) recordView(v Sample, ok bool) {
	if o.stopped {
		return
	}
	rec, name := o.recorder, o.cluster
	if !ok {
		v.Facts = nil // facts of a cluster that the manager says it does not manage do not count
	} else if o.manager.Ledger != nil {
		v.Facts = o.manager.Ledger(v.Facts, o.facts)
	}
	changes := o.changes(v.Facts)
	if ok && v.Revision != o.revision || len(changes) > 0 || !ok && !o.absent {
		if ok {
			o.revision = v.Revision
		}
		rec.View(record.View{Cluster: name, Revision: o.revision, Changes: changes, Absent: !ok})
	}
	o.absent = !ok
	if ok && v.Health != o.health {
		o.health = v.Health
		rec.Health(record.Health{Cluster: name, Said: v.Health})
	}
	o.recordError(v.Err)
}

// changes updates o.facts and returns the differences, sorted by subject. It ignores facts of kinds that the candidate does not show, and
// facts that managers have written themselves.
func (o *Observer) changes(facts cluster.Facts) []record.Change {
	var changes []record.Change
	shown := 0
	for s, value := range facts {
		if value == "" || !o.showsKind(s.Kind) {
			continue
		}
		shown++
		if o.facts[s] != value {
			o.facts[s] = value
			changes = append(changes, record.Change{Subject: s, Value: value})
		}
	}

	if shown < len(o.facts) { // some are gone
		for s := range o.facts {
			if facts[s] == "" {
				delete(o.facts, s)
				changes = append(changes, record.Change{Subject: s})
			}
		}
	}

	if len(changes) > 0 && o.manager.Own != nil {
		own := o.manager.Own()
		changes = slices.DeleteFunc(changes, func(c record.Change) bool { _, is := own[c.Subject]; return is })
	}
	slices.SortFunc(changes, func(x, y record.Change) int { return x.Subject.Compare(y.Subject) })
	return changes
}

func (o *Observer) showsKind(name string) bool {
	return slices.ContainsFunc(o.manager.Kinds, func(k record.Kind) bool { return k.Name == name })
}

// equalFacts is maps.Equal, but does not compare a map with itself key by key. Many managers answer View with the map that they pushed.
func equalFacts(a, b cluster.Facts) bool {
	isSameMap := reflect.ValueOf(a).UnsafePointer() == reflect.ValueOf(b).UnsafePointer()
	return isSameMap || maps.Equal(a, b)
}
