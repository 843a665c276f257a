package recorder

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
)

// The methods in this file record the manager's life cycle and its tenures, the periods in which it managed each cluster.

// ManagerStarted records that the manager was first given its clusters.
func (r *Recorder) ManagerStarted() {
	r.update(func(at time.Duration, rec *record.Record) { rec.ManagerStart = at })
}

// ManagerWasRunning records that the manager showed data before the record began.
func (r *Recorder) ManagerWasRunning() {
	r.update(func(_ time.Duration, rec *record.Record) { rec.WasRunning = true })
}

// ManagerReady records that the manager's views are fresh, and that it is connected to the members that the scenario asked for.
func (r *Recorder) ManagerReady() {
	r.update(func(at time.Duration, rec *record.Record) { rec.ManagerReady = at })
}

// ManagerClosing records that the manager's Close was called.
func (r *Recorder) ManagerClosing() {
	r.update(func(at time.Duration, rec *record.Record) { rec.ManagerClose = at })
}

// ManagerClosed records that the manager's Close returned.
func (r *Recorder) ManagerClosed() {
	r.update(func(at time.Duration, rec *record.Record) { rec.ManagerClosed = at })
}

// Relayed records that the manager is a replica of a Kubernetes controller. Such a manager reaches etcd only through its API server, so the
// etcd traffic is not the manager's own and is left out of the record.
func (r *Recorder) Relayed() {
	r.update(func(_ time.Duration, rec *record.Record) { rec.Kubernetes.IsReplica = true })
}

// OutlivesRun records that the manager keeps running after its Close, as an externally managed process does.
func (r *Recorder) OutlivesRun() {
	r.update(func(_ time.Duration, rec *record.Record) { rec.Outlives = true })
}

// Given records that the manager was told to manage the cluster, for the first time or again. It begins a [record.Tenure], in which the
// view starts out empty.
func (r *Recorder) Given(cluster string) {
	r.update(func(at time.Duration, rec *record.Record) {
		// The last view of the previous tenure may have the same timestamp. Begin a nanosecond later, so that this view is not attributed
		// to the new tenure.
		for i := len(rec.Views) - 1; i >= 0 && rec.Views[i].At >= at; i-- {
			if rec.Views[i].Cluster == cluster {
				at = rec.Views[i].At + 1
				break
			}
		}
		rec.Tenures = append(rec.Tenures, record.Tenure{Cluster: cluster, From: at, To: -1})
		s := record.NewStalenessTracker(at)
		for _, c := range rec.Commits {
			if c.Cluster == cluster {
				s.Commit(c)
			}
		}
		r.live[cluster] = s
	})
}

// Taken records that the manager was told to stop managing the cluster, which ends its [record.Tenure]. It is unrelated to the type
// [record.Taken].
func (r *Recorder) Taken(cluster string) {
	r.update(func(at time.Duration, rec *record.Record) {
		for i := range rec.Tenures {
			if t := &rec.Tenures[i]; t.Cluster == cluster && t.To < 0 {
				t.To = at
			}
		}
	})
}

// Reloaded records a reload of the manager that began at since.
func (r *Recorder) Reloaded(since time.Duration, changes []record.ReloadChange) {
	r.update(func(_ time.Duration, rec *record.Record) {
		rec.Reloads = append(rec.Reloads, record.Reload{Number: len(rec.Reloads) + 1, At: since, Changes: changes})
	})
}

// TargetChanged records that the manager was given a new target for a cluster.
func (r *Recorder) TargetChanged(cluster string) {
	r.update(func(at time.Duration, rec *record.Record) {
		rec.TargetChanges = append(rec.TargetChanges, record.TargetChange{Cluster: cluster, At: at})
	})
}

// Refused records that the manager rejected the clusters that it was given at or after since. The open tenures that began at or after since
// are deleted, and all other open tenures end now.
func (r *Recorder) Refused(since time.Duration) {
	r.update(func(at time.Duration, rec *record.Record) {
		rec.Tenures = slices.DeleteFunc(rec.Tenures, func(t record.Tenure) bool { return t.To < 0 && t.From >= since })
		for i := range rec.Tenures {
			if t := &rec.Tenures[i]; t.To < 0 {
				t.To = at
			}
		}
	})
}
