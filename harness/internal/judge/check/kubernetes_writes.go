package check

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
	"github.com/stormwatch/stormwatch/internal/shell"
)

// maxObjectFlags limits how many --any-replica flags the evidence suggests.
const maxObjectFlags = 5

// lateWriteViolations returns a violation for each period in which a replica of a Kubernetes controller changed objects after another
// replica had taken the lease, or after its own lease had ended.
func lateWriteViolations(managers []*manager, all []*ownership) (wrong []violation) {
	for _, l := range lateWrites(managers, all) {
		wrong = append(wrong, l.violation())
	}
	return wrong
}

// lateWrites returns the writes that replicas made without holding the lease, grouped by the replica and by the takeover or expiry that the
// writes followed.
func lateWrites(managers []*manager, all []*ownership) []lateWriteGroup {
	return lateAmong(managers, all, func(m *manager) []audit.Write { return m.Kubernetes.Writes })
}

// lateConflictsNote describes the writes that a former leader attempted without the lease, and that failed only because of a conflict. It
// returns "" if there were none.
func lateConflictsNote(managers []*manager, all []*ownership) string {
	var latest lateWriteGroup
	attempts := map[*manager]int{}
	for _, l := range lateAmong(managers, all, func(m *manager) []audit.Write { return m.Kubernetes.Conflicts }) {
		if l.own == nil {
			continue
		}
		attempts[l.writer] += len(l.writes)
		if l.delay > latest.delay {
			latest = l
		}
	}
	if len(attempts) == 0 {
		return ""
	}

	last := latest.writes[len(latest.writes)-1]
	return fmt.Sprintf("%s still tried to write %s %s. Only conflicts stopped it (%s); a write that succeeds would fail the run",
		latest.writer.Who(), last.Object, latest.text, format.Plural(attempts[latest.writer], "attempt", "attempts"))
}

// lateAmong is like [lateWrites], but examines the writes that writesOf returns for each replica.
func lateAmong(managers []*manager, all []*ownership, writesOf func(*manager) []audit.Write) (found []lateWriteGroup) {
	var keys []string
	grants := map[string][]*ownership{} // the claims to each Lease object, in chronological order
	for _, o := range all {
		if o.Granted && grants[o.Key] == nil {
			keys = append(keys, o.Key)
		}
		if o.Granted {
			grants[o.Key] = append(grants[o.Key], o)
		}
	}
	shards := shardsOf(managers, all)
	for _, m := range managers {
		writes := slices.DeleteFunc(slices.Clone(writesOf(m)), func(d audit.Write) bool { return d.Foreign })
		slices.SortStableFunc(writes, func(a, b audit.Write) int { return cmp.Compare(a.At, b.At) })
		for _, d := range writes {
			now, first := lateWriteGroup{}, true
			// Several Lease objects may entitle the replica to this write. Use the one by which the write was least late.
			for _, key := range keys {
				if l := m.lateWrite(grants[key], d); shards.covers(key, d) && (first || l.delay < now.delay) {
					now, first = l, false
				}
			}
			if now.writer = m; now.delay <= m.Timing.Slack ||
				!slices.ContainsFunc(managers, func(r *manager) bool { return r.runningAt(d.At) }) {
				continue
			}
			i := slices.IndexFunc(found, func(l lateWriteGroup) bool { return l.writer == m && l.since == now.since })
			if i < 0 {
				i, found = len(found), append(found, lateWriteGroup{})
			}
			now.writes = append(found[i].writes, d)
			found[i] = now
		}
	}
	return found
}

// runningAt reports whether the manager had not been closed by an instant.
func (m *manager) runningAt(at time.Duration) bool { return m.ManagerClose < 0 || at <= m.ManagerClose }

// noWorkReason returns an explanation if no replica wrote anything after the lease changed hands. Such a run cannot show whether a replica
// keeps working after it loses the lease. It returns "" if a replica did write, or if there was no takeover.
func noWorkReason(managers []*manager, all []*ownership) string {
	var taken *ownership
	first := map[string]*ownership{} // by key
	for _, o := range all {
		switch {
		case !o.Granted:
			return "" // the manager reports its claims itself, so no writes are needed
		case first[o.Key] == nil:
			first[o.Key] = o
		case taken == nil && o.owner != first[o.Key].owner:
			taken = o
		}
	}
	if taken == nil || slices.ContainsFunc(managers, func(m *manager) bool {
		return slices.ContainsFunc(m.Kubernetes.Writes, func(d audit.Write) bool { return !d.Foreign && d.At > taken.From })
	}) {
		return ""
	}
	return fmt.Sprintf("replica %d took the lease at %s, and no replica has changed an object since, so it is unknown whether one "+
		"works without the lease. Give them work: examples/kubernetes/README.md#work-for-the-controller", taken.owner.Manager,
		record.Stamp(taken.From))
}

// lateWriteGroup is a series of writes that one replica made without the lease. delay is how late the last of them was.
type lateWriteGroup struct {
	writer *manager
	since  *ownership // the claim of the replica that took over, or else the writer's own claim that had ended
	own    *ownership // the writer's last claim; nil if the writer has never led
	delay  time.Duration
	text   string
	writes []audit.Write
}

// lateWrite returns how long after losing the lease the replica made the write d. grants are the claims to one Lease object. The delay is
// zero or negative if the replica still held the lease.
func (m *manager) lateWrite(grants []*ownership, d audit.Write) lateWriteGroup {
	var own, other *ownership
	for _, o := range grants {
		switch {
		case o.From >= d.At || o.Cluster != d.Cluster:
		case o.owner == m:
			own, other = o, nil
		case other == nil:
			other = o
		}
	}
	// A replica may act as the leader until its own lease expires, even if another replica took the Lease object earlier.
	ended := time.Duration(0)
	if own != nil {
		ended = own.to
	}
	ago := func(since time.Duration) string { return brief(d.At - since) }
	switch {
	case other != nil:
		what := fmt.Sprintf("%s after replica %d had taken the lease", ago(other.From), other.owner.Manager)
		return lateWriteGroup{since: other, own: own, delay: d.At - max(other.From, ended), text: what}
	case own != nil && own.released():
		return lateWriteGroup{since: own, own: own, delay: d.At - ended, text: ago(ended) + " after it had released its lease"}
	case own != nil:
		return lateWriteGroup{since: own, own: own, delay: d.At - ended, text: ago(ended) + " after its own lease had expired"}
	}
	return lateWriteGroup{}
}

// released reports whether a replica gave its Lease object up before it expired.
func (o *ownership) released() bool { return 0 <= o.To && o.To <= o.Until }

// writerWasPaused reports whether a fault suspended the writer before its lease ended, and the late writes stopped within one lease
// duration after it resumed. client-go's leader election behaves that way: it steps down only RenewDeadline after resuming, and
// RenewDeadline is always shorter than the lease duration.
func (l lateWriteGroup) writerWasPaused() bool {
	m := l.writer
	return l.own != nil && !l.own.released() && slices.ContainsFunc(m.Faults, func(f record.Fault) bool {
		stops := m.Ended(f.To) + m.Timing.LeaseTTL + m.Timing.Slack
		paused := f.Scope.Harm.Has(faultkind.SuspendsClient) && f.Scope.Manager == m.Manager
		return paused && f.From < l.own.to && l.writes[len(l.writes)-1].At <= stops
	})
}

func (l lateWriteGroup) violation() violation {
	m, first, last := l.writer, l.writes[0], l.writes[len(l.writes)-1]
	v := violation{
		finding: rule.WithoutLease, cluster: last.Cluster, at: first.At, excess: l.delay,
		text: fmt.Sprintf("replica %d %s %s %s", m.Manager, last.Did, last.Object, l.text),
		period: &record.Violation{
			Cluster: last.Cluster, Lock: l.since.Lock.String(), Managers: []int{m.Manager}, From: first.At, To: last.At,
			What: "without the lease",
		},
	}
	if n := len(l.writes); n > 1 {
		v.text += fmt.Sprintf("\nthis is the last of %d such changes since %s", n, record.Stamp(first.At))
	}
	if l.writerWasPaused() {
		v.finding = rule.SuspendedLeader
	}
	if l.own == nil {
		v.finding = rule.NeverLed
		v.text += "\nit has never led, so this part of it does not wait for the lease. If every replica may do that, add:"
		var objects []string
		for _, d := range l.writes {
			if !slices.Contains(objects, d.Object) && len(objects) < maxObjectFlags {
				objects = append(objects, d.Object)
				v.text += " --any-replica " + shell.Quote(d.Object)
			}
		}
	}
	return v
}
