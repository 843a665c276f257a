package trials

import (
	"cmp"
	"context"
	"math"
	"regexp"
	"slices"
	"sort"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
	"github.com/stormwatch/stormwatch/harness/record"
)

// stateOf counts what all managers currently have, such as watches and leased keys. Events such as renewals and updates count only if they
// happened after since. It returns false if a cluster did not answer.
func stateOf(g *managers.Group, since time.Duration) (trial.State, bool) {
	s := trial.State{}
	for _, c := range g.Clusters {
		add := func(fact trial.Fact, name string) { s[itemOf(g, fact, c, name)]++ }
		if countLeases(g, c, since, s) != nil {
			return nil, false
		}
		for _, w := range cluster.Requests(c).Watches() {
			add(trial.Watches, w.Request().Key)
			s[trial.Item{Fact: trial.AllWatches}]++
		}
		for _, kind := range cluster.Requests(c).Stats() {
			if kind.Class()&(request.Write|request.Swap) != 0 && kind.Succeeded > since {
				s[itemOf(g, trial.Writes, c, kind.Phrase())] = 1
			}
			// A comparison that fails is no error, but a client whose comparisons always fail makes no progress.
			if kind.Class() == request.Swap && kind.Wrote > since {
				s[itemOf(g, trial.Writes, c, "successful "+kind.Phrase())] = 1
			}
		}
		followed := g.Followed(c)
		for _, m := range g.Running() {
			countUpdates(g, m, c, followed, since, add)
		}
	}
	for _, m := range g.Running() {
		m.Recorder.Look(func(r *record.Record) {
			for _, o := range r.Owned {
				if r.OwnedUntil(o) >= r.End {
					s[trial.Item{Fact: trial.Leaders}]++
				}
			}
			if n := len(r.Probes); n > 0 && r.Probes[n-1].From > since && r.Probes[n-1].Error == "" {
				s[trial.Item{Fact: trial.Probes}]++
			}
		})
	}
	return s, true
}

// instanceNumber matches any number in a key, since it could be the number of an instance.
var instanceNumber = regexp.MustCompile(`\d+`)

// itemOf returns the item for a fact about a cluster. If the managers compete for a lock, it replaces the numbers in name with *, because
// the instances may swap roles after a fault. It always does so for a leased key, whose name may count the client's sessions.
func itemOf(g *managers.Group, fact trial.Fact, c *cluster.Cluster, name string) trial.Item {
	isLeasedKey := fact == trial.Keys || fact == trial.LiveKeys || fact == trial.RenewedKeys
	if len(g.Workload.Locks) > 0 || isLeasedKey {
		name = request.Pattern(delivery.Range{Key: instanceNumber.ReplaceAllString(name, "*")})
	}
	return trial.Item{Fact: fact, Cluster: c.Name(), Name: name}
}

// recentRenewal is how long after its last renewal a lease still counts as being renewed. Waiting for an abandoned lease to expire would
// not work, since its TTL may be longer than a trial.
const recentRenewal = 30 * time.Second

// countLeases counts the managers' leases in a cluster, and their keys.
func countLeases(g *managers.Group, c *cluster.Cluster, since time.Duration, s trial.State) error {
	for _, l := range cluster.Requests(c).Leases() {
		var found *clientv3.LeaseTimeToLiveResponse
		if _, err := cluster.Read(g.Run.Context, c, func(ctx context.Context, d engine.Direct) (err error) {
			found, err = d.TimeToLive(ctx, clientv3.LeaseID(l.ID), clientv3.WithAttachedKeys())
			return err
		}); err != nil {
			return err
		}
		if found.TTL < 0 && found.GrantedTTL == 0 {
			cluster.Requests(c).Forget(l.ID)
			continue
		}
		if l.Renewed > 0 && g.Run.Elapsed()-l.Renewed <= recentRenewal {
			s[trial.Item{Fact: trial.RenewedLeases}]++
		}
		for _, key := range found.Keys {
			name := request.Pattern(delivery.Range{Key: string(key)})
			for fact, at := range map[trial.Fact]time.Duration{
				trial.Keys: math.MaxInt64, trial.LiveKeys: max(l.Granted, l.Renewed), trial.RenewedKeys: l.Renewed,
			} {
				if at > since {
					s[itemOf(g, fact, c, name)]++
				}
			}
		}
	}
	return nil
}

// countUpdates counts the ranges of which the manager has received an update, and whether its view is current.
func countUpdates(
	g *managers.Group, m *managers.Manager, c *cluster.Cluster, ranges []delivery.Range, since time.Duration, add func(trial.Fact, string),
) {
	due := since // the view must show all updates up to this time
	m.Recorder.Look(func(r *record.Record) {
		log := r.DeliveryLog(c.Name())
		if log == nil {
			return
		}
		if t := r.Trial; t.Changed.Key != "" {
			since, due = t.Changed.Begun-1, t.ChangedAt
			if m.Number == t.Manager && log.FirstSeen(t.Changed) != delivery.Never {
				add(trial.Change, "")
			}
		}
		recent := r.Commits[sort.Search(len(r.Commits), func(i int) bool { return r.Commits[i].At > since }):]
		for _, keys := range ranges {
			if hasUpdate(log, slices.DeleteFunc(slices.Clone(recent), func(commit record.Commit) bool {
				return commit.Cluster != c.Name() || commit.Begun <= since || commit.Key == "" || !keys.Has(commit.Key)
			})) {
				add(trial.Updates, request.Pattern(keys))
				if hasNewSource(log, keys, min(since, cmp.Or(r.Trial.HitAt, since))) {
					add(trial.NewSources, request.Pattern(keys))
				}
			}
		}
	})

	from := g.Sources().View
	hasView := from == managers.Reported || from == managers.Probe
	if hasView && m.Recorder.Fresh(c.Name(), since, g.Run.Elapsed()-due-1) && !hasGap(m, c, since) {
		add(trial.Views, "")
	}
}

// hasGap reports whether the view has skipped an update: it shows an update made after since, but still lacks an older one.
func hasGap(m *managers.Manager, c *cluster.Cluster, since time.Duration) bool {
	return runstate.FromRecord(m.Recorder, func(r *record.Record) bool {
		t, ok := r.TenureAt(c.Name(), r.End)
		if !ok {
			return false
		}

		points := r.Staleness(t)
		resumed := slices.IndexFunc(points, func(p record.Point) bool { return p.Newest > since })
		if resumed < 0 {
			return false
		}
		now := points[len(points)-1]
		return now.Staleness > 0 && now.Oldest.Begun <= points[resumed].Newest
	})
}

// hasUpdate reports whether one of the commits to a range has reached the manager. It checks only the first and last few, since a poll
// delivers one of the first, and a new watch one of the last.
func hasUpdate(log *delivery.Log, commits []record.Commit) bool {
	const few = 8
	if len(commits) > 2*few {
		commits = slices.Delete(commits, few, len(commits)-few)
	}
	return slices.ContainsFunc(commits, func(c record.Commit) bool {
		return log.FirstSeen(delivery.Write{Key: c.Key, Revision: c.Revision, Begun: c.Begun}) != delivery.Never
	})
}

// wasUpdated reports whether the workload wrote to the key range of a [trial.Updates] item between from and to.
func wasUpdated(g *managers.Group, item trial.Item, from, to time.Duration) (written bool) {
	for _, c := range g.Clusters {
		for _, keys := range g.Followed(c) {
			g.Run.Recorder.Look(func(r *record.Record) {
				written = written || itemOf(g, trial.Updates, c, request.Pattern(keys)) == item &&
					slices.ContainsFunc(r.Commits, func(commit record.Commit) bool {
						return commit.Cluster == c.Name() && commit.Begun > from && commit.At <= to && keys.Has(commit.Key)
					})
			})
		}
	}
	return written
}

// hasRead reports whether a manager has got the response to a read of any part of a range, after an instant.
func hasRead(g *managers.Group, c *cluster.Cluster, manager int, keys delivery.Range, since time.Duration) bool {
	return runstate.FromRecord(g.Run.Recorder.Of(manager), func(r *record.Record) bool {
		log := r.DeliveryLog(c.Name())
		if log == nil {
			return false
		}
		reads, _ := countDeliveries(log, keys, since)
		return reads > 0
	})
}

// countDeliveries counts the responses to reads of any part of a range after an instant, and the watch events in that range.
func countDeliveries(log *delivery.Log, keys delivery.Range, since time.Duration) (reads, events int) {
	for _, u := range slices.Backward(log.Updates) {
		switch overlaps := u.Has(keys.Key) || keys.Has(u.Key); {
		case u.At <= since:
			return reads, events
		case overlaps && u.Source == delivery.Event:
			events++
		case overlaps:
			reads++
		}
	}
	return reads, events
}

// hasNewSource reports whether a manager has polled a part of a range after an instant, or has opened a watch of it. While an older watch
// still delivers the range, one read is no poll, since it may belong to other code.
func hasNewSource(log *delivery.Log, keys delivery.Range, since time.Duration) bool {
	isNewWatch := func(start delivery.Start) bool {
		return start.At >= since && (start.Has(keys.Key) || keys.Has(start.Key))
	}
	reads, events := countDeliveries(log, keys, since)
	isPolled := reads > 1 || reads == 1 && events == 0
	return isPolled || slices.ContainsFunc(log.Starts, isNewWatch)
}
