// Package observe records what a manager knows, and what it could have known. An [Observer] records a manager's views of one cluster, the
// locks that it claims, and its own keys. A [ControlClient] reads the same cluster beside the manager.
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
	"github.com/stormwatch/stormwatch/harness/internal/model/recorder"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Manager holds the functions through which a manager is observed. A function is nil if the manager does not support it.
type Manager struct {
	View func(cluster string) (Sample, bool)
	// Internal means that View is the harness's own code, as it is for a separate program. A slow call is then not the manager's fault.
	Internal bool
	// Push makes the manager call f with each new view; see [Observer.Push]. The pushed views are the ones that are recorded. View is then
	// only called to check that it returns in time, and that its result does not keep differing from the pushed view.
	Push func(f func(cluster string, v Sample))
	// Claims returns the locks that the manager believes it holds, and the age of that information. Claims is not called if PushClaims is
	// set, which makes the manager call f whenever its claims change.
	Claims     func(cluster string) (claims []Claim, silent time.Duration)
	PushClaims func(f func(cluster string, claims []Claim))
	// Do calls f with the profiler label that marks the manager's goroutines.
	Do func(f func())
	// Kinds are the kinds of entries to record. Entries of other kinds are ignored.
	Kinds []record.Kind
	// Own returns the entries that result from the managers' own writes. Changes to those are not recorded.
	Own func() cluster.Facts
	// Ledger replaces values in a view that a manager has written itself with the workload's committed values, so that the two can be
	// compared.
	Ledger func(shown, previous cluster.Facts) cluster.Facts
	// HasDefaults means that the result of Ledger may change while the view does not.
	HasDefaults bool
}

// Sample is one observation of a manager's view of a cluster. It comes from a harness.View, from a line of a program's output, or from what
// etcd has delivered to the manager so far.
type Sample struct {
	Facts    cluster.Facts
	Revision int64
	Health   record.Said
	Err      error
}

// Observer records every change of a manager's view of one cluster. It polls View at the interval Timing.Observe.
type Observer struct {
	run       *runstate.Run
	recorder  *recorder.Recorder // the recorder of this manager
	cluster   string
	manager   Manager
	stop      context.CancelFunc
	callStart atomic.Pointer[time.Time] // when the current call of View began; nil between calls
	keys      *record.Keys              // the missing keys that were last recorded; nil if none were yet

	mu           sync.Mutex
	stopped      bool
	pushed       Sample    // the last view that was pushed
	differsSince time.Time // when View began to differ from the pushed view; zero while they match
	facts        map[record.Subject]string
	revision     int64
	absent       bool
	health       record.Said
	claims       map[claimID]*openClaim
	err          error
	errAt        time.Duration // when err was last recorded
}

// Begin starts observing a manager's view of a cluster. It is called just before the manager is given that cluster.
func Begin(r *runstate.Run, to *recorder.Recorder, cluster string, m Manager) *Observer {
	o := &Observer{
		run: r, recorder: to, cluster: cluster, manager: m, facts: map[record.Subject]string{}, claims: map[claimID]*openClaim{},
		absent: true,
	}
	var ctx context.Context
	ctx, o.stop = context.WithCancel(r.Context)
	to.Given(cluster)
	// Poll View in a goroutine that the run does not wait for, because View may block or panic. A call that never returns then blocks only
	// that goroutine.
	go m.Do(func() { runstate.Poll(ctx, r.Timing().Observe, o.pollView) })
	r.Go(func(context.Context) { runstate.Poll(ctx, r.Timing().Election, o.checkAnswered) })
	return o
}

// End stops recording the manager's view of the cluster.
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

// pollView calls View once, and records the result.
func (o *Observer) pollView() {
	var view Sample
	var ok bool
	began := time.Now()
	o.callStart.Store(&began)
	err := runstate.Catch(func() error { view, ok = o.manager.View(o.cluster); return nil })
	took := time.Since(began)
	o.callStart.Store(nil)
	o.pollClaims()
	if err != nil {
		o.recordProblem(rule.CallPanicked, true, "View %v", err)
		return
	}
	if limit := o.run.Bounds().Look(); took > limit && o.manager.Internal {
		// The harness itself was slow, and records the view late. Report that as a scheduling delay, so that the manager is not blamed.
		o.run.ReportDelay(took)
	} else if took > limit {
		o.recordProblem(rule.SlowView, false, "View took %v, allowed %v", took, limit)
	}
	o.handleView(view, ok)
	o.recordRepeatedTimeout()
}

// checkAnswered records a problem if the current call of View has exceeded its time limit. It is called periodically, so the record shows
// for how long no view was available.
func (o *Observer) checkAnswered() {
	limit := o.run.Bounds().Look()
	if asked := o.callStart.Load(); asked != nil && time.Since(*asked) > limit && !o.manager.Internal {
		o.recordProblem(rule.SlowView, true, "View has not answered after %v, allowed %v", time.Since(*asked), limit)
	}
}

// recordProblem records that a call of View has broken a rule. unseen means that the call has produced no view.
func (o *Observer) recordProblem(broken string, unseen bool, format string, args ...any) {
	if !o.ended() {
		o.recorder.Answer(record.Answer{Cluster: o.cluster, Rule: broken, Problem: fmt.Sprintf(format, args...), Unseen: unseen})
	}
}

// handleView records the result of a call of View. For a manager that pushes its views, View may be ahead of a push that is still in
// flight. The pushed view is recorded in that case, and v is only compared with it.
func (o *Observer) handleView(v Sample, ok bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case o.manager.Push == nil || !ok:
		o.recordView(v, ok)
		return
	// Push has already recorded the pushed view. Record it again only if the cluster was absent, or if Ledger may now map it differently.
	case o.absent || o.manager.HasDefaults:
		o.recordView(o.pushed, true)
	}
	o.compare(v)
}

// compare records a problem if the entries from View have differed from the pushed ones for longer than Bounds.DeliveryTime. The caller
// holds o.mu.
func (o *Observer) compare(v Sample) {
	switch limit := o.run.Bounds().DeliveryTime(); {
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

// recordView records how a view differs from the previous one. ok is false if the manager does not manage the cluster. The caller holds
// o.mu.
func (o *Observer) recordView(v Sample, ok bool) {
	if o.stopped {
		return
	}
	rec, name := o.recorder, o.cluster
	if !ok {
		v.Facts = nil // ignore the entries of a cluster that the manager reports as not managed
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

// changes updates o.facts, and returns the entries that changed, sorted by subject. It ignores kinds that the candidate does not declare,
// and entries that the managers have written themselves.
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

	if shown < len(o.facts) { // some entries were removed from the view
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

// equalFacts is maps.Equal with a shortcut for two references to the same map. Many managers return from View the very map that they
// pushed.
func equalFacts(a, b cluster.Facts) bool {
	isSameMap := reflect.ValueOf(a).UnsafePointer() == reflect.ValueOf(b).UnsafePointer()
	return isSameMap || maps.Equal(a, b)
}
