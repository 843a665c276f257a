// Package recorder fills in the record of a run while the run is in progress. Begin with [Recorder]. Each file has the methods for the
// data in the file of the same name in package record, if there is one.
package recorder

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/redact"
)

// Recorder fills in the [record.Record] of one manager during a run. It is safe for concurrent use, and its methods return at once.
type Recorder struct {
	*sharedState
	r          record.Record
	live       map[string]*record.StalenessTracker // for each cluster, the current staleness of the view
	traffic    map[[2]string]int                   // for each cluster and method, the index of its latest entry in r.Traffic
	lastMember map[string]string                   // for each cluster, the member that got the manager's latest request
	// grants has, for each lease, the index of its latest entry in r.Leases. A client that chooses its own IDs may use an ID again.
	grants map[leaseID]int
}

type leaseID struct {
	cluster string
	id      int64
}

// sharedState is the state that the recorders of all managers of a run share.
type sharedState struct {
	start time.Time

	mu         sync.Mutex // guards the fields below, and the recorders' fields
	run        record.Run
	finished   bool
	secrets    redact.Secrets // see HideInHistory
	recorders  []*Recorder
	discard    *Recorder            // a recorder that ignores everything, for the control clients
	lastValues map[[2]string]string // for each cluster and key, the last value that a manager wrote
	prompts    []*prompt            // the harness's queries in progress; finished ones are removed lazily
}

// New starts the record of a run, and returns the recorder of its first manager. All times in the record count from this call.
func New(t bound.Timing) *Recorder {
	now := time.Now()
	discard := (&sharedState{start: now, finished: true, lastValues: map[[2]string]string{}}).addRecorder()
	return (&sharedState{start: now, run: record.Run{Timing: t}, discard: discard, lastValues: map[[2]string]string{}}).addRecorder()
}

func (s *sharedState) addRecorder() *Recorder {
	m := &Recorder{
		sharedState: s, live: map[string]*record.StalenessTracker{}, traffic: map[[2]string]int{}, lastMember: map[string]string{},
		grants: map[leaseID]int{},
	}
	s.recorders = append(s.recorders, m)
	m.r = *record.Empty()
	m.r.Run = &s.run
	m.r.Manager = len(s.recorders)
	return m
}

// Retime replaces the timing for the whole record.
func (r *Recorder) Retime(t bound.Timing) {
	r.update(func(_ time.Duration, rec *record.Record) { rec.Timing = t })
}

// Fork returns a recorder for an additional manager in the same run.
func (r *Recorder) Fork() *Recorder {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.addRecorder()
}

// Of returns the recorder of the manager with the given number, counting from 1. If there is no such manager, it returns the first
// manager's recorder. A negative number stands for a control client, and yields a recorder that discards everything.
func (r *Recorder) Of(manager int) *Recorder {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case manager < 0:
		return r.discard
	case manager < 1 || manager > len(r.recorders):
		manager = 1
	}
	return r.recorders[manager-1]
}

// Asked records that a member has received a request from the manager; see [Recorder.LastAsked].
func (r *Recorder) Asked(cluster, member string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lastMember[cluster] = member
}

// Writes notes that a manager is about to write a key.
func (r *Recorder) Writes(cluster, key, value string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lastValues[[2]string{cluster, key}] = value
}

// Written returns the keys that managers have written to the cluster, each with the last value written.
func (r *Recorder) Written(cluster string) map[string]string {
	r.mu.Lock()
	defer r.mu.Unlock()
	keys := map[string]string{}
	for of, value := range r.lastValues {
		if of[0] == cluster {
			keys[of[1]] = value
		}
	}
	return keys
}

// LastAsked returns the member of the cluster that received the manager's latest request. It returns "" if there was no request, or if that
// member has left the cluster.
func (r *Recorder) LastAsked(cluster string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lastMember[cluster]
}

// Now returns the time since the start of the record.
func (r *Recorder) Now() time.Duration { return time.Since(r.start) }

// update changes the record, unless it is finished.
func (r *Recorder) update(change func(at time.Duration, rec *record.Record)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.finished {
		change(r.Now(), &r.r)
	}
}

// Cluster adds a cluster.
func (r *Recorder) Cluster(name string, members []string) {
	r.update(func(_ time.Duration, rec *record.Record) {
		rec.Clusters = append(rec.Clusters, record.Cluster{Name: name, Members: slices.Clone(members)})
	})
}

// Joined records that a member was added to a cluster.
func (r *Recorder) Joined(cluster, member string) {
	r.membership(cluster, func(c *record.Cluster) { c.Members = append(c.Members, member) })
}

// Departed records that a member was removed from a cluster.
func (r *Recorder) Departed(cluster, member string) {
	r.membership(cluster, func(c *record.Cluster) {
		c.Gone = append(c.Gone, member)
		if r.lastMember[cluster] == member {
			delete(r.lastMember, cluster)
		}
	})
}

func (r *Recorder) membership(cluster string, change func(*record.Cluster)) {
	r.update(func(_ time.Duration, rec *record.Record) {
		if i := slices.IndexFunc(rec.Clusters, func(c record.Cluster) bool { return c.Name == cluster }); i >= 0 {
			change(&rec.Clusters[i])
		}
	})
}

// Kinds sets the kinds of entries that the manager's view contains. Commits of other kinds are removed from the record, and are ignored
// from then on.
func (r *Recorder) Kinds(kinds []record.Kind) {
	r.update(func(_ time.Duration, rec *record.Record) {
		rec.Kinds = kinds
		rec.Commits = slices.DeleteFunc(rec.Commits, func(c record.Commit) bool { _, known := rec.Kind(c.Subject.Kind); return !known })
		clear(r.live)
	})
}

// Watching sets Record.Prefixes, Record.Streams and Record.LockPrefixes.
func (r *Recorder) Watching(prefixes, streams int, locks []string) {
	r.update(func(_ time.Duration, rec *record.Record) {
		rec.Prefixes, rec.Streams, rec.LockPrefixes = prefixes, streams, locks
	})
}

// Beside records that the clusters are external, and that a view may be as stale as within at any time; see [record.Run.Beside].
func (r *Recorder) Beside(within time.Duration) {
	r.update(func(_ time.Duration, rec *record.Record) { rec.Beside = within })
}

// Commit records the updates of one transaction whose writer has just received the response. The caller sets Begun; Commit sets At.
func (r *Recorder) Commit(commits ...record.Commit) {
	r.update(func(at time.Duration, rec *record.Record) {
		for _, c := range commits {
			if _, known := rec.Kind(c.Subject.Kind); known {
				r.commit(at, c)
			}
		}
	})
}

func (r *Recorder) commit(at time.Duration, c record.Commit) {
	c.At, c.History = at, r.r.History(c.Cluster, at)
	r.run.Commits = append(r.run.Commits, c)
	for _, m := range r.recorders {
		m.tracker(c.Cluster).Commit(c)
	}
}

// Restored records that a cluster was restored from a backup, so that every subject has the backup's value again. revision is the backup's
// revision, and facts are its entries. undone lists the writes that etcd may have committed before the restore, but that have not been
// recorded yet.
func (r *Recorder) Restored(cluster string, revision int64, facts map[record.Subject]string, undone ...record.Commit) {
	r.Commit(undone...)
	r.update(func(at time.Duration, rec *record.Record) {
		rec.Restores = append(rec.Restores, record.Restore{Cluster: cluster, At: at, Revision: revision})
		for _, s := range restoredSubjects(rec, cluster, facts) {
			r.commit(at, record.Commit{Begun: at, Cluster: cluster, Subject: s, Value: facts[s], Revision: revision, Restored: true})
		}
	})
}

// restoredSubjects returns, in sorted order, the subjects that a restore of the cluster affects: those with a commit so far, and those in
// facts, the contents of the backup. It omits the kinds that the manager does not show.
func restoredSubjects(r *record.Record, cluster string, facts map[record.Subject]string) []record.Subject {
	all := map[record.Subject]bool{}
	for _, c := range r.Commits {
		if c.Cluster == cluster {
			all[c.Subject] = true
		}
	}
	for s := range facts {
		if _, known := r.Kind(s.Kind); known {
			all[s] = true
		}
	}
	return slices.SortedFunc(maps.Keys(all), record.Subject.Compare)
}

// View records a change of what the manager shows.
func (r *Recorder) View(v record.View) {
	r.update(func(at time.Duration, rec *record.Record) {
		v.At = at
		for _, t := range rec.Tenures {
			if t.Cluster == v.Cluster {
				v.At = max(v.At, t.From)
			}
		}
		rec.Views = append(rec.Views, v)
		r.tracker(v.Cluster).ApplyView(v.Changes)
	})
}

func (r *Recorder) tracker(cluster string) *record.StalenessTracker {
	s, ok := r.live[cluster]
	if !ok {
		s = record.NewStalenessTracker(0)
		r.live[cluster] = s
	}
	return s
}

// Fresh reports whether the view of the cluster shows an update that began after since, and lacks no update that is older than tolerance.
func (r *Recorder) Fresh(cluster string, since, tolerance time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.tracker(cluster)
	oldest, pending := s.Oldest()
	return s.Newest() > since && (!pending || r.Now()-oldest.At <= tolerance)
}

// Age returns the age of the cluster's oldest update that the manager does not show, or zero if it shows all.
func (r *Recorder) Age(cluster string) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if oldest, pending := r.tracker(cluster).Oldest(); pending {
		return r.Now() - oldest.At
	}
	return 0
}

// CommitAfter returns the commit time of the cluster's first update that began after since. ok is false if there is no such update yet.
func (r *Recorder) CommitAfter(cluster string, since time.Duration) (at time.Duration, ok bool) {
	r.Look(func(rec *record.Record) {
		for i := len(rec.Commits) - 1; i >= 0 && rec.Commits[i].At > since; i-- {
			if c := rec.Commits[i]; c.Cluster == cluster && c.Begun > since {
				at, ok = c.At, true
			}
		}
	})
	return at, ok
}

// Complete reports whether the manager shows every update of the cluster.
func (r *Recorder) Complete(cluster string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, pending := r.tracker(cluster).Oldest()
	return !pending
}

// Health records what the manager reports about its view from now on.
func (r *Recorder) Health(h record.Health) {
	r.update(func(at time.Duration, rec *record.Record) {
		h.At = at
		rec.Healths = append(rec.Healths, h)
	})
}

// Error records a new error of a view.
func (r *Recorder) Error(e record.ViewError) {
	r.update(func(at time.Duration, rec *record.Record) {
		e.At = at
		rec.Errors = append(rec.Errors, e)
	})
}

// ClearError records that a cluster's view no longer has its last error.
func (r *Recorder) ClearError(cluster string) {
	r.update(func(at time.Duration, rec *record.Record) {
		for i, e := range slices.Backward(rec.Errors) {
			if e.Cluster == cluster {
				rec.Errors[i].Cleared = at
				return
			}
		}
	})
}

// Answer records a call to the manager that misbehaved.
func (r *Recorder) Answer(a record.Answer) {
	r.update(func(at time.Duration, rec *record.Record) {
		a.At = at
		rec.Answers = append(rec.Answers, a)
	})
}

// Fault records that a fault began. It returns a function that records the fault's end; further calls of the function do nothing.
func (r *Recorder) Fault(f record.Fault) (healed func()) {
	i := -1
	r.update(func(at time.Duration, rec *record.Record) {
		i = len(rec.Faults)
		f.From, f.To = at, -1
		rec.Faults = append(rec.Faults, f)
	})
	return func() {
		r.update(func(at time.Duration, rec *record.Record) {
			if i >= 0 && rec.Faults[i].To < 0 {
				rec.Faults[i].To = at
			}
		})
	}
}

// SetScope replaces the scope of each active fault that has the given text.
func (r *Recorder) SetScope(text string, s record.Scope) {
	r.update(func(_ time.Duration, rec *record.Record) {
		for i, f := range rec.Faults {
			if f.Text == text && f.To < 0 {
				rec.Faults[i].Scope = s
			}
		}
	})
}

// LoadPause records that the cluster's workload was stopped. It returns a function that records that the workload has
// resumed.
func (r *Recorder) LoadPause(cluster string) (over func()) {
	i := -1
	r.update(func(at time.Duration, rec *record.Record) {
		i = len(rec.LoadPauses)
		rec.LoadPauses = append(rec.LoadPauses, record.LoadPause{Cluster: cluster, From: at, To: -1})
	})
	return func() {
		r.update(func(at time.Duration, rec *record.Record) {
			if i >= 0 && rec.LoadPauses[i].To < 0 {
				rec.LoadPauses[i].To = at
			}
		})
	}
}

// Leader records which member a majority follows from now on; an empty member means none.
func (r *Recorder) Leader(cluster, member string, term uint64) {
	r.update(func(at time.Duration, rec *record.Record) {
		rec.Leaders = append(rec.Leaders, record.Leader{At: at, Cluster: cluster, Member: member, Term: term})
	})
}

// Belief records a member's own opinion of its raft role and term, from now on.
func (r *Recorder) Belief(b record.Belief) {
	r.update(func(at time.Duration, rec *record.Record) {
		b.At = at
		rec.Beliefs = append(rec.Beliefs, b)
	})
}

// Unsure records a period in which the record may be missing writes to a cluster.
func (r *Recorder) Unsure(u record.Unsure) {
	r.update(func(_ time.Duration, rec *record.Record) { rec.Unsure = append(rec.Unsure, u) })
}

// Keys records which keys are missing in a cluster from now on.
func (r *Recorder) Keys(k record.Keys) {
	r.update(func(at time.Duration, rec *record.Record) {
		k.At = at
		rec.Keys = append(rec.Keys, k)
	})
}

// AddLeftover records a leak: a resource that still existed after the event that should have released it. The caller sets all fields but
// At.
func (r *Recorder) AddLeftover(l record.Leftover) {
	r.update(func(at time.Duration, rec *record.Record) {
		l.At = at
		rec.Left = append(rec.Left, l)
	})
}

// LeftGoroutine is like AddLeftover, for a goroutine.
func (r *Recorder) LeftGoroutine(after, stack string) {
	r.AddLeftover(record.Leftover{After: after, What: stack, Goroutine: true})
}

// Note adds a line to the transcript.
func (r *Recorder) Note(text string) { r.AddNote(record.Note{Text: text}) }

// AddNote records a note. The caller sets all fields but At.
func (r *Recorder) AddNote(n record.Note) {
	r.update(func(at time.Duration, rec *record.Record) {
		n.At = at
		rec.Notes = append(rec.Notes, n)
	})
}

// AddRequirement records a requirement of the scenario, such as a recovery, together with its outcome.
func (r *Recorder) AddRequirement(e record.RequirementResult) {
	r.update(func(at time.Duration, rec *record.Record) {
		e.At = at
		rec.Requirements = append(rec.Requirements, e)
	})
}
