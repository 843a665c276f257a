package judge

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// This file finds the ranges that a manager followed, but in which nothing was committed. A bug in the code that follows such a range
// cannot show in the run.

// idleRangeVerdicts returns a "not tested" verdict for the watched ranges that got no update, and one for such polled ranges. The first
// keeps the run from passing; see [rank.KnownList.JudgeIdleWatches]. The second does not, because a health check often reads a key that
// does not exist. A watch of deletions gets such a verdict too.
func idleRangeVerdicts(rec *record.Record) (verdicts []record.Verdict) {
	watched, polled := idleRanges(rec)
	untested := record.Verdict{Check: rule.Fresh, Outcome: record.Skipped, Rule: rule.Untested}
	if len(watched) > 0 {
		v := untested
		v.IdleWatches = idleAdvice(rec, watched)
		v.Evidence = rank.DescribeIdle("watch", v.IdleWatches)
		verdicts = append(verdicts, v)
	}
	if len(polled) > 0 {
		untested.Evidence = rank.DescribeIdle("poll", idleAdvice(rec, polled))
		verdicts = append(verdicts, untested)
	}
	for _, c := range rec.Clusters {
		if log := rec.DeliveryLog(c.Name); rec.Viewless && log != nil && len(log.DeletionWatches) > 0 {
			untested.Evidence = "its watch of the deletions in " + delivery.List(log.DeletionWatches) + ", since Stormwatch tests with puts"
			return append(verdicts, untested)
		}
	}
	return verdicts
}

// idleAdvice returns, for the name of each range, how the user can add a key that tests the range.
func idleAdvice(rec *record.Record, idle []delivery.Range) map[string]string {
	advice := "add a key without a lease there, such as %s, with --keys"
	if !rec.Viewless {
		advice = "add a --write there whose value it shows, such as one for %s"
	} else if !rec.Outlives {
		advice = "add a key without a lease there, such as %s, with harness.Keys in the candidate's Workloads"
	}

	byName := map[string]string{}
	for _, r := range idle {
		key := r.Key
		if r.End != "" {
			key = strings.TrimRight(key, "\x00") + "example"
		}
		byName[r.Name()] = fmt.Sprintf(advice, format.Value(key))
	}
	return byName
}

// idleRanges returns the ranges that the manager watched and those that it polled, without getting an update.
func idleRanges(rec *record.Record) (watched, polled []delivery.Range) {
	hasOwnWorkload := !rec.Viewless && !rec.Outlives // a Go manager with a view declares the workload that it follows
	if hasOwnWorkload || rec.Beside > 0 || rec.ManagerReady < 0 {
		return nil, nil
	}

	for _, c := range rec.Clusters {
		follows := lastingFollows(rec, c.Name)
		for _, f := range follows {
			// A read with a limit covers only the first keys of its range. If the manager watches that range too, the watch gets its
			// updates.
			deliversUpdates := func(w delivery.FollowPeriod) bool {
				return w.Every == 0 && w.Has(f.Key) && wasUpdated(rec, c.Name, w.Range)
			}
			switch {
			case wasUpdated(rec, c.Name, f.Range), needsNoUpdate(rec, c.Name, f.Range), slices.Contains(watched, f.Range):
			case f.Every == 0:
				watched = append(watched, f.Range)
			case !slices.ContainsFunc(follows, deliversUpdates):
				polled = append(polled, f.Range)
			}
		}
	}
	return watched, polled
}

// lastingFollows returns the watches and polls of the ranges that the manager had already followed for a while when the first fault began,
// possibly with reopened watches. It also returns the later watches that had been open for a while when the run ended, if no
// cluster has had an update in their range. Otherwise the scenario is to blame, for example because it has added a cluster late.
func lastingFollows(rec *record.Record, cluster string) (lasting []delivery.FollowPeriod) {
	log := rec.DeliveryLog(cluster)
	if log == nil {
		return nil
	}
	end := rec.Until(record.Tenure{To: -1})
	until := min(rec.Disturbed(), end)
	usualLag := rec.Bounds().SteadyStateLimit()

	followedEarly := map[delivery.Range]bool{}
	for _, f := range log.Follows {
		// For a manager with a view, repeated reads may only be its answers to the harness's probes or queries of that view.
		if f.Every > 0 && !rec.Viewless {
			continue
		}

		if f.From-f.Learning+usualLag < until {
			followedEarly[f.Range] = true
		}
		stillFollowed := f.From <= until && until-usualLag/2 <= f.To
		watchedAtEnd := f.Every == 0 && f.From+usualLag < end && end <= f.To
		isInRange := func(c record.Commit) bool { return f.Has(c.Key) }
		if followedEarly[f.Range] && stillFollowed || watchedAtEnd && !slices.ContainsFunc(rec.Commits, isInRange) {
			lasting = append(lasting, f)
		}
	}
	return lasting
}

// needsNoUpdate reports whether a range is a lock's queue, which the check "one owner" covers, or a key that the managers write themselves.
func needsNoUpdate(rec *record.Record, cluster string, r delivery.Range) bool {
	locks := append(slices.Clip(rec.DeliveryLog(cluster).Locks), delivery.Range{Key: rec.Lock.Key, End: rec.Lock.End})
	if r.End != "" {
		return slices.Contains(locks, r)
	}
	return delivery.Contains(locks, r.Key) || slices.Contains(rec.Scenario.WrittenKeys, r.Key)
}

// wasUpdated reports whether anything was committed in a range after the manager's start.
func wasUpdated(rec *record.Record, cluster string, r delivery.Range) bool {
	return slices.ContainsFunc(rec.Commits, func(c record.Commit) bool {
		inRange := c.Cluster == cluster && r.Has(c.Key)
		return inRange && c.At > rec.ManagerStart
	})
}
