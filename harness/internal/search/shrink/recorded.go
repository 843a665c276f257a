package shrink

import (
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

// FromRecord converts the record of a run into a schedule with the same faults, load pauses, configuration reloads and second
// manager. A scenario can do things that a schedule cannot express, so the schedule may have a different outcome.
func FromRecord(clusters []harness.Spec, r *record.Record) (schedule.Schedule, error) {
	offset := func(at time.Duration) time.Duration { return max(0, at-r.ManagerReady).Round(time.Millisecond) }
	end := r.Ended(r.ManagerClose)
	s := schedule.Schedule{Clusters: clusters, Until: offset(end)}

	addStep := func(action schedule.Action, from, to time.Duration) {
		step := schedule.Step{At: offset(from), Action: action}
		if to >= 0 {
			step.For = max(time.Millisecond, offset(to)-step.At)
		}
		s.Steps = append(s.Steps, step)
	}

	// Look up the watched members just before the manager was ready, because the first fault may close a watch at that very instant.
	ready := r.ManagerReady - time.Nanosecond
	for _, c := range clusters {
		watched := r.WatchedAt(c.Name, ready)
		if len(watched) != 1 {
			continue
		}

		member, err := cluster.ParseRef(withLeaderRoles(r, c.Name+"/"+watched[0], ready))
		if err != nil {
			return s, err
		}
		s.Watch = append(s.Watch, member)
	}

	for _, rest := range r.LoadPauses {
		addStep(schedule.Rest{Cluster: rest.Cluster}, rest.From, rest.To)
	}

	if len(r.Others) > 0 {
		addStep(schedule.Rival{}, r.Others[0].ManagerStart, -1)
	}

	var busyUntil time.Duration
	for _, recorded := range r.Faults {
		// Skip a fault that is part of an earlier one, such as one restart of a rolling restart.
		if recorded.From < busyUntil {
			continue
		}

		// The leader is taken from just before the fault, which may unseat it at once.
		f, err := fault.Parse(withLeaderRoles(r, recorded.Text, recorded.From-time.Nanosecond))
		if err != nil {
			return s, fmt.Errorf("read the fault %s: %w", recorded.Text, err)
		}

		if f.Once() {
			busyUntil = recorded.To
			recorded.To = -1
		}
		addStep(schedule.Inject{Fault: f}, recorded.From, recorded.To)
	}

	for _, at := range reloadTimes(r, end) {
		addStep(schedule.Apply{Names: managedAfter(r, at)}, at, -1)
	}

	return schedule.Parse(s.String()) // sorts and checks the steps
}

// withLeaderRoles replaces, in text, the name of each member that led its cluster at the given time with "CLUSTER/leader". Another run may
// elect different members.
func withLeaderRoles(r *record.Record, text string, at time.Duration) string {
	for _, c := range r.Clusters {
		if leader := r.LeaderAt(c.Name, at); leader != "" {
			name := regexp.MustCompile(`\b` + regexp.QuoteMeta(c.Name+"/"+leader) + `\b`)
			text = name.ReplaceAllLiteralString(text, c.Name+"/leader")
		}
	}

	return text
}

// reloadTimes returns the instants before end at which the running manager gained or lost a cluster, or got a new target.
func reloadTimes(r *record.Record, end time.Duration) (times []time.Duration) {
	for _, t := range r.Tenures {
		times = append(times, t.From, t.To)
	}
	for _, change := range r.TargetChanges {
		times = append(times, change.At)
	}

	times = slices.DeleteFunc(times, func(at time.Duration) bool { return at < r.ManagerReady || at >= end })
	slices.Sort(times)

	return slices.Compact(times)
}

// managedAfter returns the clusters that the manager had right after an instant.
func managedAfter(r *record.Record, at time.Duration) (names []string) {
	for _, t := range r.Tenures {
		if t.From <= at && at < r.Until(t) {
			names = append(names, t.Cluster)
		}
	}

	return names
}
