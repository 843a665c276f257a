package record

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
)

// LeaderAt returns the member that a majority of the cluster followed at the given time, or "" if there was no leader.
func (r *Record) LeaderAt(cluster string, at time.Duration) string {
	leader := ""
	for _, l := range r.Leaders {
		if l.Cluster == cluster && l.At <= at {
			leader = l.Member
		}
	}
	return leader
}

// RoleBefore returns the role that a member had just before a fault began, such as "the watched leader". The fault itself may change it.
func (r *Record) RoleBefore(f Fault, member string) string {
	cluster, at := f.Scope.Cluster, f.From-1
	watched := slices.Contains(r.WatchedAt(cluster, at), member)
	leader := r.LeaderAt(cluster, at)
	c, _ := r.Cluster(cluster)
	switch {
	case len(c.Members) == 1:
		return "the only member"
	case watched && leader == member:
		return "the watched leader"
	case watched:
		return "the watched member"
	case leader == member:
		return "the leader"
	case leader == "":
		return "a member"
	}
	return "a follower"
}

// WatchesAt returns the manager's watches on a cluster that were open at an instant.
func (r *Record) WatchesAt(cluster string, at time.Duration) []Watch {
	var open []Watch
	for _, w := range r.Watches {
		if w.Cluster == cluster && w.Opened <= at && (w.Closed < 0 || w.Closed > at) {
			open = append(open, w)
		}
	}
	return open
}

// Moved returns the watches with which the manager moved to another member between from and to. A watch counts as a move if an earlier
// watch on its key was closed in that period, and its member did not already serve that key at from. Reopening a watch on the same member
// is not a move, nor is adding a watch while the others stay open.
func (r *Record) Moved(cluster string, from, to time.Duration) []Watch {
	// For each key, at lists the members that served a watch at from, and left is true if one of those watches was closed by to.
	at, left := map[string][]string{}, map[string]bool{}
	for _, w := range r.Watches {
		// A watch that was closed exactly at from still counts as open at the start of the period.
		if w.Cluster == cluster && w.Opened < from && (w.Closed < 0 || w.Closed >= from) {
			at[w.Key] = append(at[w.Key], w.Member)
			left[w.Key] = left[w.Key] || w.Closed >= 0 && w.Closed <= to
		}
	}
	return slices.DeleteFunc(slices.Clone(r.Watches), func(w Watch) bool {
		return w.Cluster != cluster || w.Opened <= from || w.Opened > to || !left[w.Key] || slices.Contains(at[w.Key], w.Member)
	})
}

// Situation returns a sentence for a failed verdict. It names the cluster's leader, the members that served the manager's watches, and the
// faults that were active at the given time.
func (r *Record) Situation(cluster string, at time.Duration) string {
	return fmt.Sprintf("at %s %s%s", Stamp(at), r.Places(cluster, at), r.DescribeActiveFaults(at))
}

// DescribeActiveFaults returns a clause such as ", Kill(m1) in force" for each fault that was active at the given time, for appending to a
// sentence.
func (r *Record) DescribeActiveFaults(at time.Duration) (faults string) {
	for _, f := range r.FaultsAt(at) {
		faults += ", " + f.Text + " in force"
	}
	return faults
}

// IsActive reports whether the fault was active at the given time.
func (f Fault) IsActive(at time.Duration) bool { return f.From <= at && (f.To < 0 || f.To > at) }

// FaultsAt returns the faults that were active at the given time, in the order in which they began.
func (r *Record) FaultsAt(at time.Duration) []Fault {
	var list []Fault
	for _, f := range r.Faults {
		if f.IsActive(at) {
			list = append(list, f)
		}
	}
	return list
}

// Places returns a phrase such as "alpha/m1 led, the watch was on alpha/m2" for the given time. It mentions watches only if the manager had
// opened one by then.
func (r *Record) Places(cluster string, at time.Duration) string {
	leader := r.LeaderAt(cluster, at)
	if leader == "" {
		leader = "no member"
	} else {
		leader = cluster + "/" + leader
	}
	// A Kubernetes controller has a leader of its own, so make clear that this is the leader of etcd.
	if r.Kubernetes.IsReplica {
		return leader + " led etcd"
	}
	watched := ""
	if slices.ContainsFunc(r.Watches, func(w Watch) bool { return w.Cluster == cluster && w.Opened <= at }) {
		watched = ", no watch was open"
	}
	for i, m := range r.WatchedAt(cluster, at) {
		if i == 0 {
			watched = ", the watch was on " + cluster + "/" + m
		} else {
			watched += " and " + cluster + "/" + m
		}
	}
	return leader + " led" + watched
}

// WatchedAt returns the members that served the manager's watches at the given time. If no watch was open, the manager may still have been
// waiting on its last watch, because a fault kept it from learning that the member had closed that watch. In that case WatchedAt returns
// that member.
func (r *Record) WatchedAt(cluster string, at time.Duration) []string {
	var members []string
	for _, w := range r.WatchesAt(cluster, at) {
		if !slices.Contains(members, w.Member) {
			members = append(members, w.Member)
		}
	}
	if len(members) > 0 {
		return members
	}
	for _, w := range slices.Backward(r.Watches) {
		if w.Cluster != cluster || w.Opened > at {
			continue
		}
		connected := slices.ContainsFunc(r.Connections, func(c delivery.Connection) bool {
			return c.Cluster == cluster && c.Member == w.Member && c.Opened <= w.Closed && (c.Closed < 0 || c.Closed > at)
		})
		if connected && slices.ContainsFunc(r.FaultsOn(cluster), func(f Fault) bool {
			return f.From <= w.Closed && f.IsActive(at) && f.Touches(cluster, w.Member, Silent)
		}) {
			return []string{w.Member}
		}
		break
	}
	return nil
}

// Stamp formats a time as transcripts do, in seconds with three decimals.
func Stamp(at time.Duration) string {
	return fmt.Sprintf("%.3fs", at.Round(time.Millisecond).Seconds())
}

// Showed returns a sentence for a failed verdict, which states the view's value of a subject at the given time, and since when the view had
// that value.
func (r *Record) Showed(cluster string, s Subject, at time.Duration) string {
	t, ok := r.TenureAt(cluster, at)
	if !ok {
		return "the manager did not have the cluster"
	}
	value, since := "", time.Duration(-1)
	for _, v := range r.Views {
		for _, ch := range v.Changes {
			if ch.Subject == s && v.Cluster == cluster && t.From <= v.At && v.At <= at {
				value, since = ch.Value, v.At
			}
		}
	}
	switch {
	case since < 0:
		return fmt.Sprintf("the view had never shown %s", s)
	case value == "":
		return fmt.Sprintf("the view had shown no %s since %s", s, Stamp(since))
	}
	return fmt.Sprintf("the view had shown %s since %s", Change{s, value}, Stamp(since))
}

// SaidAt returns the manager's health report at an instant of a tenure.
func (r *Record) SaidAt(t Tenure, at time.Duration) (health Said) {
	for _, h := range r.Healths {
		if h.Cluster == t.Cluster && t.From <= h.At && h.At <= at {
			health = h.Said
		}
	}
	return health
}
