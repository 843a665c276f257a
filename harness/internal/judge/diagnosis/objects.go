package diagnosis

import (
	"fmt"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file has the facts about Kubernetes controllers.

// deeds returns the writes that all replicas' API servers have logged.
func (f *failure) deeds() (all []record.Deed) {
	for _, m := range f.all {
		all = append(all, m.Deeds...)
	}
	return all
}

// deedAtFailure returns a write that was answered at the instant of the failure, and for which is returns true.
func (f *failure) deedAtFailure(is func(record.Deed) bool) (record.Deed, bool) {
	for _, d := range f.deeds() {
		if d.Done == f.v.At && is(d) {
			return d, true
		}
	}
	return record.Deed{}, false
}

// lastGrant returns the last period in which the replica held its Lease object before the violation.
func (f *failure) lastGrant() (held record.Ownership, ok bool) {
	for _, o := range f.Owned {
		if o.Granted && f.isAbout(o) && o.From < f.violation.From {
			held, ok = o, true
		}
	}
	return held, ok
}

func suspendedLeader(f *failure) string {
	// A fence cannot stop the one write that had passed it when the replica was suspended.
	if f.violation.From == f.violation.To && slices.ContainsFunc(f.FaultsOn(f.v.Cluster), func(fault record.Fault) bool {
		return fault.Name == "Pause" && fault.From <= f.violation.To && f.violation.To <= f.Ended(fault.To)+f.Bounds().Calm()
	}) {
		return ""
	}
	return byRule(rule.SuspendedLeader)(f)
}

func earlyRelease(f *failure) string {
	if o, ok := f.lastGrant(); !ok || o.To < 0 || o.To > o.Until {
		return ""
	}
	return byRule(rule.WithoutLease)(f)
}

// lateRelease explains two holders of a Lease object by a release that came after the first of them had taken it.
func lateRelease(f *failure) string {
	held, ok := f.lastGrant()
	if !ok || !f.hasRule(rule.TwoOwners) {
		return ""
	}
	for _, m := range f.all {
		for _, o := range m.Owned {
			if o.Granted && f.isAbout(o) && max(o.Until, held.From) < o.To && o.To <= f.violation.From+f.Timing.Slack {
				return fmt.Sprintf("Replica %d released the lease %s after replica %d had taken it. Two replicas then held it for %s.",
					m.Manager, rounded(o.To-held.From), f.Manager, rounded(f.violation.To-f.violation.From))
			}
		}
	}
	return ""
}

// duplicateChild requires twins with different names. A child that is created again under its name had been deleted unseen.
func duplicateChild(f *failure) string {
	child, ok := f.deedAtFailure(func(d record.Deed) bool { return d.Did == record.Created && !d.Foreign })
	if !ok || slices.ContainsFunc(f.deeds(), func(d record.Deed) bool {
		return d.Did == record.Created && d.Done < child.Done && d.Resource == child.Resource && d.Name == child.Name
	}) {
		return ""
	}
	return byRule(rule.Duplicate)(f)
}

// unfinishedObject requires that a reconcile of the parent had begun. Otherwise the controller may never have learned of it.
func unfinishedObject(f *failure) string {
	parent, ok := f.deedAtFailure(func(d record.Deed) bool { return d.UID != "" })
	if !ok || !slices.ContainsFunc(f.deeds(), func(d record.Deed) bool {
		return !d.Foreign && d.Did != record.Found && d.Done > parent.Done && (d.UID == parent.UID || d.Owner == parent.UID)
	}) {
		return ""
	}
	return byRule(rule.Unfinished)(f)
}

func undoneWrite(f *failure) string {
	if _, ok := f.deedAtFailure(func(d record.Deed) bool { return d.Undoes != "" && !d.Checked }); !ok {
		return ""
	}
	return byRule(rule.Undone)(f)
}
