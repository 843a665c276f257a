package record

import (
	"fmt"
	"slices"
	"time"
)

// LeaderAt is the member that a majority of the cluster followed at an instant; empty if there was none.
func (r *Record) LeaderAt(cluster string, at time.Duration) string {
	leader := ""
	for _, l := range r.Leaders {
		if l.Cluster == cluster && l.At <= at {
			leader = l.Member
		}
	}
	return leader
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

// Moved returns the watches with which the manager moved to another member between from and to. A new watch is a move if a watch on its key
// was open at from and closed meanwhile, and the new member had no watch on that key at from. Reopening on the same member is not a move,
// nor is adding a watch while the others stay open.
func (r *Record) Moved(cluster string, from, to time.Duration) []Watch {
	at, left := map[string][]string{}, map[string]bool{} // by key
	for _, w := range r.Watches {
		// A watch that was closed at the first instant was open before it.
		if w.Cluster == cluster && w.Opened < from && (w.Closed < 0 || w.Closed >= from) {
			at[w.Key] = append(at[w.Key], w.Member)
			left[w.Key] = left[w.Key] || w.Closed >= 0 && w.Closed <= to
		}
	}
	return slices.DeleteFunc(slices.Clone(r.Watches), func(w Watch) bool {
		return w.Cluster != cluster || w.Opened <= from || w.Opened > to || !left[w.Key] || slices.Contains(at[w.Key], w.Member)
	})
}

// Situation says in one sentence, for failed verdicts, who led a cluster at an instant, on which members the manager's watches were, and
// which faults were in force.
func (r *Record) Situation(cluster string, at time.Duration) string {
	return fmt.Sprintf("at %s %s%s", Stamp(at), r.Places(cluster, at), r.InForce(at))
}

// InForce names the faults that were in force at an instant, to end a sentence.
func (r *Record) InForce(at time.Duration) (faults string) {
	for _, f := range r.FaultsAt(at) {
		faults += ", " + f.Text + " in force"
	}
	return faults
}

// InForce reports whether the fault was in force at an instant.
func (f Fault) InForce(at time.Duration) bool { return f.From <= at && (f.To < 0 || f.To > at) }

// FaultsAt returns the faults that were in force at an instant, in the order in which they began.
func (r *Record) FaultsAt(at time.Duration) []Fault {
	var list []Fault
	for _, f := range r.Faults {
		if f.InForce(at) {
			list = append(list, f)
		}
	}
	return list
}

// Places says who led a cluster at an instant and on which members the manager's watches were, if it had any by then.
func (r *Record) Places(cluster string, at time.Duration) string {
	leader := r.LeaderAt(cluster, at)
	if leader == "" {
		leader = "no member"
	} else {
		leader = cluster + "/" + leader
	}
	if r.Replica { // "leader" alone would mean the replica that holds the lease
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

// WatchedAt returns the members that served a watch of the manager at an instant. If none did, it returns the last member to serve one,
// unless the manager could hear that it closed the watch.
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
		connected := slices.ContainsFunc(r.Connections, func(c Connection) bool {
			return c.Cluster == cluster && c.Member == w.Member && c.Opened <= w.Closed && (c.Closed < 0 || c.Closed > at)
		})
		if connected && slices.ContainsFunc(r.FaultsOn(cluster), func(f Fault) bool {
			return f.From <= w.Closed && f.InForce(at) && f.Touches(cluster, w.Member, Silent)
		}) {
			return []string{w.Member}
		}
		break
	}
	return nil
}

// Stamp prints an instant as transcripts do, in seconds with three decimals.
func Stamp(at time.Duration) string {
	return fmt.Sprintf("%.3fs", at.Round(time.Millisecond).Seconds())
}

// Showed says in one sentence, for failed verdicts, what the manager showed of a subject at an instant, and since when.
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
