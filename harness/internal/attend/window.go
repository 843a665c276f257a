package attend

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/observe"
	"github.com/stormwatch/stormwatch/harness/internal/program"
	"github.com/stormwatch/stormwatch/harness/internal/run"
	"github.com/stormwatch/stormwatch/harness/record"
)

// window is a part of a session that is judged separately, so that its record stays small. a.mu guards it.
type window struct {
	of        *Attendance
	run       *run.Run
	began     time.Time
	managers  []*record.Recorder
	observers []*observe.Observer // nil while a program does not answer
	silent    map[string]func()   // keyed by members that do not answer the control client
	holds     map[string]func(member string, revision int64)
	members   []string // the members in the record
	events    int
	ends      time.Time // when it is to end; zero: not yet
}

const (
	// absent is how long a program may be silent before it counts as away.
	absent = 5 * time.Second
	// heard is how long after its end a window still accepts earlier writes.
	heard = 3 * time.Second
)

// each calls f with each window. The caller holds a.mu.
func (a *Attendance) each(f func(*window)) {
	for _, w := range a.windows {
		f(w)
	}
}

// open begins a window with the cluster's current keys. The caller holds a.mu.
func (a *Attendance) open() {
	w := &window{
		of: a, run: run.New(context.Background(), "attended", a.base.Timing(), 0), began: time.Now(),
		silent: map[string]func(){}, holds: map[string]func(string, int64){}, observers: make([]*observe.Observer, len(a.programs)),
	}
	r := w.run.Recorder
	var things []string
	for _, t := range a.Things {
		things = append(things, t.Prefix)
	}
	r.Beside(a.Within)
	w.members = a.members.known()
	r.Cluster(a.Cluster, w.members)
	r.Kinds(a.shows())
	r.Watching(len(a.Shown), 0, things)
	for _, b := range a.members.leads {
		r.Belief(b)
	}
	if l := a.members.leader; l.Member != "" {
		r.Leader(l.Cluster, l.Member, l.Term)
	}
	if a.members.hidden {
		r.Note(leaderless)
	}
	w.commit(time.Time{}, a.outdated())
	var initial []record.Commit
	for key := range a.truth.held {
		w.hold("", key, 0)
		if a.compared(key) {
			initial = append(initial, a.commit(key, 0))
		}
	}
	w.commit(time.Time{}, initial)
	w.events = 0 // the initial keys do not count
	for i := range a.programs {
		if i > 0 {
			r = w.run.Recorder.Fork()
		}
		r.ManagerStarted()
		r.ManagerReady()
		w.managers = append(w.managers, r)
	}
	a.windows = append(a.windows, w)
}

// outdated returns the values that the programs show and the cluster no longer has. They count as earlier writes.
func (a *Attendance) outdated() (all []record.Commit) {
	for _, p := range a.programs {
		view, _ := p.View(a.Cluster)
		for s, value := range view.Facts {
			if a.truth.held[s.Name].value == value {
				continue
			}
			c := a.commit(s.Name, 0)
			c.Value = value
			if all = append(all, c); a.truth.held[s.Name].value == "" {
				all = append(all, a.commit(s.Name, 0)) // it was deleted
			}
		}
	}
	return all
}

// again records that the cluster's contents differ from the known state, because it was restored or replaced.
func (w *window) again(revision int64) {
	facts := map[record.Subject]string{}
	for key, now := range w.of.truth.held {
		w.hold("", key, revision)
		if w.of.compared(key) {
			facts[subject(key)] = now.value
		}
	}
	for key := range w.holds {
		w.hold("", key, revision)
	}
	// A program may show what was written and replaced, or undone, before the keys could be read again.
	w.unsure(w.of.truth.unsure, w.of.Within)
	w.observe(false)
	w.run.Recorder.Restored(w.of.Cluster, revision, facts)
}

// unsure records that the true state is unknown from since until further from now.
func (w *window) unsure(since time.Time, further time.Duration) {
	w.run.Recorder.Unsure(record.Unsure{Cluster: w.of.Cluster, From: since.Sub(w.began), To: w.run.Elapsed() + further})
}

// commit records updates of one transaction.
func (w *window) commit(begun time.Time, together []record.Commit) {
	if len(together) == 0 {
		return
	}
	for i := range together {
		together[i].Begun = max(0, begun.Sub(w.began))
	}
	w.run.Recorder.Commit(together...)
	w.events += len(together)
}

// hold records whether an owner's key exists, as a member has shown at a revision.
func (w *window) hold(member, key string, revision int64) {
	if !w.of.owned(key) {
		return
	}
	now, exists := w.of.truth.held[key]
	if gone := w.holds[key]; gone != nil && !exists {
		gone(member, revision)
		delete(w.holds, key)
	} else if gone == nil && exists {
		w.holds[key] = w.run.Recorder.Held(record.Holding{Cluster: w.of.Cluster, Key: key, Lease: now.lease, Created: now.created})
	}
}

// owned reports whether a key belongs to a contender for a lock or leadership.
func (a *Attendance) owned(key string) bool {
	return slices.ContainsFunc(a.Things, func(t cluster.Thing) bool { return strings.HasPrefix(key, t.Prefix) })
}

// Now and Sight implement the control client's recorder, which forwards observations to each window.
func (a *Attendance) Now() time.Duration { return a.base.Elapsed() }

// Sight forwards an observation by the control client.
func (a *Attendance) Sight(s record.Sight) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now, known := a.Now(), slices.Contains(a.members.known(), s.Member)
	if s.Answered >= 0 && s.Revision == 0 {
		if s.Sent-a.learnt > absent {
			a.behind = a.truth.revision
		}
		if a.learnt = max(a.learnt, s.Sent); a.behind == 0 {
			a.caught = a.learnt
		}
	}
	a.each(func(w *window) {
		if !known {
			return
		}
		one, shift := s, now-w.run.Elapsed()
		if one.Sent -= shift; one.Sent < 0 {
			return
		}
		if one.Answered >= 0 {
			one.Answered -= shift
		}
		for _, r := range w.managers { // one control client stands for all programs
			r.Sight(one)
			w.events++
		}
		switch healed := w.silent[s.Member]; {
		case s.Revision > 0:
		case s.Answered < 0 && healed == nil:
			w.silent[s.Member] = w.run.Recorder.Fault(record.Fault{
				Name: "Silent", Text: "the silence of " + s.Member, Word: "silent", On: []string{s.Member},
				Scope: record.ScopeOf(a.Cluster, 0, s.Member),
			})
		case s.Answered >= 0 && healed != nil:
			healed()
			delete(w.silent, s.Member)
		}
	})
}

// look does what is due once a second. It returns the windows that are over, and the newest one that is not.
func (a *Attendance) look() (over []*window, growing *window) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now, before := time.Now(), a.looked
	a.looked = now
	if gap := now.Sub(before); !before.IsZero() && gap > absent {
		a.say(fmt.Sprintf("stormwatch itself stalled for %v, so that period is not checked", gap.Round(time.Second)))
		a.each(func(w *window) {
			w.unsure(before, 0)
			w.observe(false)
		})
		return nil, nil
	}
	lost := a.Now()-a.learnt > absent
	switch {
	case lost && !a.lost:
		what := "no member answers, so checks are paused until one does"
		if err := a.members.why(); err != nil {
			why, _, _ := strings.Cut(err.Error(), "\n")
			what += ": " + why
		}
		a.say(what)
	case !lost && a.lost:
		a.say("the cluster answers again")
	}
	a.lost = lost
	known := a.members.known()
	if !lost { // otherwise the outage was already reported
		for _, m := range known {
			if what := a.members.changed(m, a.Now()); what != "" {
				a.say(what)
			}
		}
	}
	for i, p := range a.programs {
		switch silent := p.Unheard(); {
		case silent > absent && !a.away[i]:
			a.say(fmt.Sprintf("program %d does not answer, and is not checked until it does: %v", i+1, p.Wrong()))
		case silent == 0 && a.away[i]:
			a.say(fmt.Sprintf("program %d answers again", i+1))
		default:
			continue
		}
		a.away[i] = !a.away[i]
	}
	for _, w := range a.windows {
		for _, m := range known {
			if !slices.Contains(w.members, m) {
				w.members = append(w.members, m)
				w.run.Recorder.Joined(a.Cluster, m)
			}
		}
		if w.ends.IsZero() && (now.Sub(w.began) > a.Window || w.events > mostEvents) {
			w.ends = now.Add(overlap)
		}
		if w.observe(w.ends.IsZero() || now.Before(w.ends)); w.ends.IsZero() {
			growing = w
		}
	}
	select {
	case <-a.truth.known:
		if growing == nil && !a.closed {
			a.open()
		}
	default: // a new window opens once the cluster's contents are known
	}
	a.windows = slices.DeleteFunc(a.windows, func(w *window) bool {
		done := !w.ends.IsZero() && now.Sub(w.ends) > heard
		if done {
			over = append(over, w)
		}
		return done
	})
	return over, growing
}

// close ends all windows and prevents new ones.
func (a *Attendance) close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.closed = true
	a.each(func(w *window) {
		w.ends = time.Now()
		w.observe(false)
	})
}

// over reports whether the last window has ended.
func (a *Attendance) over() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.closed && len(a.windows) == 0
}

// observe observes each responsive program while the window is open. An unresponsive program, such as one that is restarting, is not
// checked. Nor is an owner while it is unknown whose keys exist.
func (w *window) observe(on bool) {
	on = on && (!w.of.lost || len(w.of.Things) == 0)
	for i, p := range w.of.programs {
		r := w.managers[i]
		switch answers := on && !w.of.away[i]; {
		case answers && w.observers[i] == nil:
			w.observers[i] = observe.Begin(w.run, r, w.of.Cluster, observe.Manager{
				View: p.View, Claims: w.of.claims(i), Do: func(f func()) { f() }, Kinds: w.of.shows(),
			})
		case !answers && w.observers[i] != nil:
			w.observers[i].End()
			r.Taken(w.of.Cluster)
			w.observers[i] = nil
		}
		if o := w.observers[i]; o != nil {
			own, missing := w.of.kept(p)
			o.SeeKeys(own, nil, missing)
		}
	}
}

// kept returns a program's own keys under the watched prefixes, and which of them are missing.
func (a *Attendance) kept(p *program.Program) (own, missing []string) {
	for _, key := range p.OwnKeys(a.Cluster) {
		if !slices.ContainsFunc(a.prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) }) {
			continue
		}
		own = append(own, key)
		if _, exists := a.truth.held[key]; !exists {
			missing = append(missing, key)
		}
	}
	return own, missing
}

// judge submits a window for judging. Recent writes may not have been seen yet.
func (w *window) judge(over bool) {
	if over {
		w.run.End()
	}
	r := w.run.Recorder.Until(w.run.Elapsed())
	w.of.mu.Lock()
	known := r.End - (w.of.Now() - w.of.caught) - heard
	w.of.mu.Unlock()
	r.Unsure = append(r.Unsure, record.Unsure{Cluster: w.of.Cluster, From: known, To: r.End})
	w.of.Judge(w.began, r, over)
}
