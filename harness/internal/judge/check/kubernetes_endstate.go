package check

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/objects"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// EndState requires that faults do not make a Kubernetes controller damage its objects. The check learns what is normal from how the
// controller treats comparable objects. A parent is an object for which the controller creates other objects, its children. The controller
// must not:
//
//   - create more identical children for one parent than for the others,
//   - delete an object that another client has adopted,
//   - leave a parent without one of its children, or with a status that reports a failure,
//   - fail to remove a finalizer.
//
// In addition, a replica that has lost its lease must not undo a write of the new leader.
type EndState struct{}

// judge judges all replicas together. It returns a verdict for each kind of damage that it found or could not look for, with the failures
// first. Each kind of parent object gets a separate verdict. If an object looks damaged but a correct controller could have left it so, the
// verdict is "not judged".
func (o EndState) judge(m *manager) []record.Verdict {
	var failures, doubts, skips []record.Verdict
	var checked []string
	set := objects.Of(m.Record)
	for _, search := range []struct {
		finding, what string
		find          func() ([]objects.Violation, string)
	}{
		{rule.DeletedInUse, "deleted objects that were in use", set.DeletedInUse},
		{rule.Duplicate, "duplicates", set.Duplicates},
		{rule.Unfinished, "unfinished objects", set.Unfinished},
		{rule.FailedStatus, "failed objects", set.Failed},
		{rule.Finalizer, "forgotten finalizers", set.ForgottenFinalizers},
		{rule.Undone, "", func() ([]objects.Violation, string) { return revertingWrites(m.all), "" }},
	} {
		harm, unchecked := search.find()
		wrong := map[string][]violation{}
		for _, h := range harm {
			if !h.Doubtful {
				v := violation{finding: search.finding, trigger: h.Kind, cluster: h.Cluster, at: h.At, text: h.Text}
				wrong[h.Kind] = append(wrong[h.Kind], v)
			}
		}
		switch {
		case len(wrong) > 0:
			for _, kind := range slices.Sorted(maps.Keys(wrong)) {
				failures = append(failures, worstVerdict(o, m, wrong[kind]))
			}
		case len(harm) > 0:
			why := fmt.Sprintf("there may be %s: %s (examples/kubernetes/README.md#doubtful-objects)", search.what, harm[0].Text)
			doubts = append(doubts, record.Verdict{Check: o.Name(), Outcome: record.NotJudged, Finding: search.finding, Evidence: why})
		case unchecked != "":
			v := skipped(o, fmt.Sprintf("%s, since %s", search.what, unchecked))
			v.Finding = search.finding
			skips = append(skips, v)
		case search.what != "":
			checked = append(checked, "no "+search.what)
		}
	}
	if len(failures)+len(doubts) == 0 && len(checked) > 0 {
		return append([]record.Verdict{passed(o, "%s", strings.Join(checked, ", "))}, skips...)
	}
	return slices.Concat(failures, doubts, skips)
}

// revertingWrites returns the writes with which a former leader undid a write of the new leader. Such a write counts even if the former
// leader may have sent it while it still held the lease.
func revertingWrites(managers []*manager) (harm []objects.Violation) {
	for _, l := range lateWrites(managers, ownerships(managers)) {
		for _, d := range l.writer.Kubernetes.Writes {
			what := fmt.Sprintf("set %s of %s back to an earlier value", d.Undoes, d.Object)
			if d.Did != audit.Changed {
				what = d.Did + " " + d.Object
			}
			deposed := l.since.owner != l.writer && l.since.From < d.Done && d.At <= l.writes[len(l.writes)-1].At
			if deposed && d.Undoes != "" && !d.Foreign {
				harm = append(harm, objects.Violation{Cluster: d.Cluster, At: d.Done, Text: fmt.Sprintf(
					"replica %d %s without the lease, which undid a write of the leader", l.writer.Manager, what)})
			}
		}
	}
	return harm
}

const (
	// quietTime is how long a controller must do nothing new before the harness assumes that it has finished.
	quietTime = 5 * time.Second
	// warmUpTimeout is the longest time for which the harness observes the controller's normal behaviour before the first fault.
	warmUpTimeout = 30 * time.Second
)

// needs implements [needer]. Before the first fault, it waits until the controller has shown its normal behaviour. After the last fault, it
// waits for newer parent objects with which to compare any parent that may be damaged, and then for the controller to finish its backlog.
func (o EndState) needs(m *manager, w Wait) []Need {
	switch {
	case !o.applies(m):
	case w.Stage == StageStart && (m.End < w.From+quietTime || objects.Of(m.Record).Learning(quietTime)):
		return []Need{{What: "the controller's routine", Until: w.From + warmUpTimeout}}
	case w.Stage == StageEnd:
		if since, ok := objects.Of(m.Record).YoungestSuspect(); ok {
			return []Need{{What: "younger objects to compare with", Until: since + objects.Overdue + quietTime}}
		}
	case w.Stage == StageDrain:
		return []Need{{What: "the controller's backlog", Until: objects.Of(m.Record).Drained(w.From)}}
	}
	return nil
}
