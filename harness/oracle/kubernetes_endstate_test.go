package oracle

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/extensions/kubernetes/judge/kube/objects"
	"github.com/stormwatch/stormwatch/harness/record"
)

// objectWrite is a change of an object whose name is also its UID.
func objectWrite(when float64, verb, name string, d record.Deed) event {
	d.Cluster, d.At, d.Did, d.Object, d.Name = "alpha", at(when), verb, name, name
	if d.Resource != "" {
		d.Object = d.Resource + " " + name
	}
	d.Done = max(d.Done, d.At)
	if verb != record.Deleted {
		d.UID = name
	}
	return func(r *record.Record) { r.Deeds = append(r.Deeds, d) }
}

func parent(when float64, name string, spec uint64) event {
	return objectWrite(when, record.Created, name, record.Deed{Resource: "Database", Foreign: true, Content: spec})
}

func editParent(when float64, name string, spec uint64) event {
	return objectWrite(when, record.Changed, name, record.Deed{Resource: "Database", Foreign: true, Content: spec})
}

func deleteParent(when float64, name string) event {
	return objectWrite(when, record.Deleted, name, record.Deed{Resource: "Database", Foreign: true})
}

// child is a child of the parent that its first letter names.
func child(when float64, name string) event {
	return objectWrite(when, record.Created, name, record.Deed{Owner: name[:1]})
}

// killedAt20 is a replica's fault.
func killedAt20(r *record.Record) {
	r.Replica, r.Faults = true, append(r.Faults, record.Fault{Scope: record.Scope{Manager: 1}, From: at(20), To: at(24)})
}

// endsAt ends a run. Only the first one counts.
func endsAt(when float64) event {
	return func(r *record.Record) {
		if r.ManagerClose == at(50) {
			r.ManagerClose, r.ManagerClosed, r.End = at(when+10), at(when+10), at(when+10)
		}
	}
}

// listedAt lists the objects that the events before it have left, except those named, unless the run has ended.
func listedAt(when float64, gone ...string) event {
	return func(r *record.Record) {
		if r.ManagerClose != at(50) {
			return
		}
		endsAt(when)(r)
		last := map[string]record.Deed{}
		for _, d := range slices.SortedStableFunc(slices.Values(r.Deeds), func(a, b record.Deed) int { return int(a.Done - b.Done) }) {
			if d.UID != "" || d.Did == record.Deleted {
				last[d.Name] = d
			}
		}
		for _, name := range slices.Sorted(maps.Keys(last)) {
			if d := last[name]; d.UID != "" && (!d.Terminating || d.Finalizers != "") && !slices.Contains(gone, name) {
				d.Did, d.Foreign, d.At, d.Done = record.Found, true, at(when), at(when)
				r.Deeds = append(r.Deeds, d)
			}
		}
	}
}

type endStateCase struct {
	history, more []event
	want          record.Outcome
	evidence      string
}

// checkEndState compares the verdict on one finding. A finding without a verdict has passed.
func checkEndState(t *testing.T, finding string, cases map[string]endStateCase) {
	for name, test := range cases {
		t.Run(name, func(t *testing.T) {
			verdicts := JudgeBy(run(slices.Concat([]event{killedAt20}, test.history, test.more, []event{listedAt(150)})...), EndState{})
			v := record.Verdict{Outcome: record.Passed}
			if i := slices.IndexFunc(verdicts, func(v record.Verdict) bool { return v.Finding == finding }); i >= 0 {
				v = verdicts[i]
			}
			require.Equal(t, test.want, v.Outcome, verdicts)
			require.Contains(t, v.Evidence, test.evidence)
		})
	}
}

const pass, fail, skip = record.Passed, record.Failed, record.NotAsked

func TestDuplicatesAreComparedBySpec(t *testing.T) {
	type events = []event
	twins := events{parent(1, "a", 1), child(2, "a1"), parent(21, "b", 1), child(22, "b1"), child(25, "b2")}
	checkEndState(t, "too many children", map[string]endStateCase{
		"a second child": {twins, nil, fail, "replica 1 created b2, so Database b had 2 identical children"},
		"a delayed one is the second": {
			twins[:4], events{objectWrite(21.5, record.Created, "b0", record.Deed{Owner: "b", Done: at(30)})}, fail, "created b0",
		},
		"the parent is edited later": {twins, events{editParent(30, "b", 2)}, fail, "created b2"},
		"every parent is edited":     {twins, events{editParent(3, "a", 2), editParent(23, "b", 2)}, fail, "created b2"},
		"every parent is scaled":     {twins, events{editParent(3, "a", 2), child(4, "a2"), editParent(23, "b", 2)}, pass, ""},
		"it acts on an earlier spec": {
			twins, events{child(2, "a2"), parent(3, "c", 2), child(4, "c1"), editParent(23, "b", 2)}, pass, "",
		},
		"each parent gets two":       {twins, events{child(3, "a2")}, pass, ""},
		"parents get more over time": {twins, events{child(30, "a2")}, skip, "no Database with the same spec"},
		"the first child is gone":    {twins, events{objectWrite(23, record.Deleted, "b1", record.Deed{})}, pass, ""},
		"the first child has failed": {
			twins,
			events{objectWrite(23, record.Changed, "b1", record.Deed{Foreign: true, Owner: "b"})},
			pass,
			"",
		},
		"a new spec":        {twins, events{editParent(21.5, "b", 2)}, skip, "no Database with the same spec"},
		"no children later": {twins[:2], nil, skip, "no object got a child after"},
	})
}

func TestDuplicatesMustRaiseTheTotal(t *testing.T) {
	type events = []event
	updated := func(when float64, name string) event {
		return objectWrite(when, record.Created, name, record.Deed{Owner: name[:1], Content: 2})
	}

	// These parents grow from one child to two. The controller sees only the second spec of x.
	var grown events
	for _, name := range []string{"a", "b", "c", "d", "e"} {
		grown = append(grown, parent(1, name, 1), child(2, name+"1"), editParent(5, name, 2), updated(6, name+"2"))
	}
	grown = append(grown, parent(21, "x", 1), editParent(23, "x", 2), updated(25, "x1"), updated(25.1, "x2"))

	checkEndState(t, "too many children", map[string]endStateCase{
		"the usual total":            {grown, nil, pass, ""},
		"it grows again":             {grown, events{editParent(30, "x", 3), child(31, "x3")}, pass, ""},
		"a failed child is replaced": {grown, events{touched(26, "x1"), updated(27, "x3")}, pass, ""},
		"one more":                   {grown, events{updated(25.2, "x3")}, fail, "Database x"},
		"the other child follows":    {grown, events{child(26, "x3")}, fail, "created x2"},
	})
}

func TestEachKindOfParentHasItsVerdict(t *testing.T) {
	cache := record.Deed{Resource: "Cache", Foreign: true, Content: 9}
	databases := all(parent(1, "a", 1), parent(21, "b", 1))
	caches := all(objectWrite(1, record.Created, "c", cache), objectWrite(21, record.Created, "d", cache))
	children := all(child(2, "a1"), child(22, "b1"), child(25, "b2"), child(2, "c1"), child(22, "d1"), child(25, "d2"))

	verdicts := JudgeBy(run(killedAt20, databases, caches, children, listedAt(150)), EndState{})

	for i, kind := range []string{"Cache", "Database"} {
		require.Equal(t, fail, verdicts[i].Outcome)
		require.Equal(t, kind, verdicts[i].Trigger)
		require.Contains(t, verdicts[i].Evidence, kind)
	}
}

func TestAdoptedObjectsMustNotBeDeleted(t *testing.T) {
	type events = []event
	orphan := func(when float64, name string) event {
		return objectWrite(when, record.Created, name, record.Deed{Foreign: true})
	}
	adopts := func(when float64, name string) event {
		return objectWrite(when, record.Changed, name, record.Deed{Foreign: true, Owner: "a"})
	}
	deletes := func(when float64, name string) event { return objectWrite(when, record.Deleted, name, record.Deed{}) }
	adoption := events{parent(1, "a", 1), orphan(4, "y"), adopts(21, "y"), orphan(2, "x"), adopts(3, "x"), deletes(25, "y")}
	checkEndState(t, "deletes what was adopted", map[string]endStateCase{
		"an adoption is overlooked":     {adoption, nil, fail, "replica 1 deleted y 4s after another client had adopted it"},
		"it always deletes those":       {adoption, events{deletes(7, "x")}, skip, "without a fault too"},
		"the first adoption is late":    {adoption[:3], events{deletes(25, "y")}, skip, "was adopted before the first fault"},
		"the new owner is gone":         {adoption, events{deleteParent(22, "a")}, pass, ""},
		"it has seen the adoption":      {adoption, events{objectWrite(23, record.Changed, "y", record.Deed{Owner: "a"})}, pass, ""},
		"it required the newest object": {adoption[:5], events{objectWrite(25, record.Deleted, "y", record.Deed{Checked: true})}, pass, ""},
	})
}

// touched is another client's change of a child, as a kubelet makes.
func touched(when float64, name string) event {
	return objectWrite(when, record.Changed, name, record.Deed{Foreign: true, Owner: name[:1]})
}

// scaled is another client's write through a subresource.
func scaled(when float64, resource, name string) event {
	return func(r *record.Record) {
		objectWrite(when, record.Changed, name, record.Deed{Resource: resource, Foreign: true, Partial: true})(r)
		r.Deeds[len(r.Deeds)-1].UID = ""
	}
}

func TestDuplicatesSpareScalingAndDemand(t *testing.T) {
	type events = []event
	twins := events{parent(1, "a", 1), child(2, "a1"), parent(21, "b", 1), child(22, "b1")}
	checkEndState(t, "too many children", map[string]endStateCase{
		"a kubelet changed an earlier child": {
			twins, events{touched(2.5, "a1"), child(3, "a2"), child(25, "b2")}, pass, "",
		},
		"the parent was scaled": {twins, events{scaled(24, "Database", "b"), child(25, "b2")}, pass, ""},
		"a patch of its metadata": {
			twins,
			events{objectWrite(23, record.Changed, "b", record.Deed{Resource: "Database", Partial: true}), child(25, "b2")},
			fail, "b2",
		},
		"demand rises later":          {twins, events{child(40, "b2")}, skip, "adds some without a fault too"},
		"a later parent has demand":   {twins, events{child(25, "b2"), parent(60, "c", 1), child(61, "c1"), child(61, "c2")}, skip, "too"},
		"the next leader creates one": {twins, events{leads(39, 160), child(40, "b2")}, fail, "created b2"},
	})
}

func TestDuplicatesAreComparedWithMostParents(t *testing.T) {
	type events = []event
	deletes := func(when float64, name string) event { return objectWrite(when, record.Deleted, name, record.Deed{}) }
	history := events{child(2, "a2")} // the first parent raises the highest number
	for i, name := range []string{"a", "b", "c", "d", "e", "f"} {
		history = append(history, parent(float64(i), name, 1), child(float64(i)+0.5, name+"1"))
	}
	history = append(history, parent(60, "x", 1), child(61, "x1"))
	checkEndState(t, "too many children", map[string]endStateCase{
		"it takes a surplus back": {history, events{child(61.5, "x2"), deletes(62, "x2")}, fail, "most older parents with its spec got 1"},
		"too few older parents":   {history[5:], events{child(61.5, "x2"), deletes(62, "x2")}, skip, "adds some without a fault"},
		"the demand stays":        {history, events{child(61.5, "x2")}, skip, "it may have needed them"},
		"the demand lasts":        {history, events{child(61.5, "x2"), deletes(75, "x2")}, skip, "it may have needed them"},
		"all workers finish":      {history, events{child(61.5, "x2"), deletes(62, "x1"), deletes(63, "x2")}, skip, "may have needed"},
		"it rotates a child":      {history, events{child(80, "x2"), deletes(81, "x1")}, skip, "it may have needed them"},
		"it replaces a failed one": {
			history,
			events{touched(61.2, "x1"), child(61.5, "x2"), deletes(62, "x1")},
			pass, "",
		},
	})
}

// secret is a second kind of child.
func secret(when float64, verb, name string) event {
	return objectWrite(when, verb, name, record.Deed{Resource: "Secret", Owner: name[:1], Foreign: verb == record.Found})
}

// unfinishedParent has a finished parent before the fault, one that the fault interrupts, and a finished younger one.
var unfinishedParent = []event{
	parent(1, "a", 1), child(2, "a1"), secret(3, record.Created, "a2"), parent(19, "b", 1), child(19.5, "b1"),
	parent(30, "c", 1), child(36, "c1"), secret(37, record.Created, "c2"),
}

func TestParentsGetEveryKindOfChild(t *testing.T) {
	type events = []event
	childless := slices.Concat(unfinishedParent[:4], unfinishedParent[5:])
	edits := events{editParent(4, "a", 2), editParent(22, "b", 2), editParent(39, "c", 2)}
	edited := JudgeBy(run(killedAt20, all(unfinishedParent...), all(edits...), listedAt(150)), EndState{})
	require.Equal(t, at(19), edited[0].At, "the diagnosis looks for a reconcile from then on")
	checkEndState(t, "unfinished", map[string]endStateCase{
		"every parent is edited":        {unfinishedParent, edits, fail, "Database b had not got its Secret"},
		"it saw only the new spec":      {childless, edits, pass, ""},
		"the next leader saw only that": {unfinishedParent, append(events{leads(35, 160)}, edits...), pass, ""},
		"a child is missing":            {unfinishedParent, nil, fail, "Database b had not got its Secret"},
		"it comes after a backlog":      {unfinishedParent, events{secret(45, record.Created, "b2")}, pass, ""},
		"no log shows its creation":     {unfinishedParent, events{listedAt(150), secret(150, record.Found, "b2")}, pass, ""},
		"the parent was deleted":        {unfinishedParent, events{deleteParent(40, "b")}, pass, ""},
		"the parent got another spec":   {unfinishedParent, events{editParent(22, "b", 2)}, pass, ""},
		"not every parent gets one":     {unfinishedParent, events{parent(5, "d", 1), child(6, "d1")}, pass, ""},
		"no younger parent":             {unfinishedParent[:5], nil, skip, "keep creating objects"},
		"the objects were not listed":   {unfinishedParent, events{endsAt(150)}, skip, "no object was listed"},
		"no parent got a child earlier": {unfinishedParent[5:], nil, skip, "no object got a child before"},
		"no log shows its deletion":     {unfinishedParent, events{listedAt(150, "b")}, pass, ""},
		"the leader is still busy": {
			unfinishedParent, events{parent(40, "d", 1), child(140, "d1")}, skip, "its Secret, but the controller had not worked",
		},
		"it has not got to another spec": {
			unfinishedParent,
			events{secret(21, record.Created, "b2"), parent(40, "d", 2), parent(41, "e", 2), child(149, "d1")},
			skip, "had not worked off",
		},
		"it ignores another spec":     {unfinishedParent, events{secret(21, record.Created, "b2"), parent(40, "d", 2)}, pass, ""},
		"it may retry after a minute": {unfinishedParent, events{listedAt(75)}, skip, "may still retry"},
		"a heartbeat is no backlog": {
			unfinishedParent, events{setStatus(5, "a", ""), setStatus(149, "a", "")}, fail, "had not got",
		},
		"the child was scaled": {
			unfinishedParent, events{secret(21, record.Created, "b2"), scaled(25, "Secret", "b2")}, pass, "",
		},
		"the parent was scaled": {unfinishedParent, events{scaled(21, "Database", "b")}, pass, ""},
		"it has failed at its deadline": {
			unfinishedParent, events{setStatus(35, "b", "phase Failed")}, skip, "says that it has failed",
		},
		"it is rejected": {
			childless, events{setStatus(20, "b", "phase Rejected")}, skip, "may have rejected",
		},
		"it stays as others began": {
			childless,
			events{setStatus(1.5, "a", "phase New"), setStatus(20, "b", "phase New")},
			fail, "had not got",
		},
		"its first child has failed": {
			unfinishedParent,
			events{objectWrite(21, record.Changed, "b1", record.Deed{Foreign: true, Owner: "b", Status: "phase Failed"})},
			skip, "treated its children differently",
		},
	})
}

func TestLateWriteMustNotUndo(t *testing.T) {
	undoes := objectWrite(33, record.Changed, "b", record.Deed{Undoes: "spec.size"})
	delayed := objectWrite(29, record.Changed, "b", record.Deed{Undoes: "spec.size", Done: at(33)})
	checkEndState(t, "undoes a write", map[string]endStateCase{
		"without the lease":   {[]event{leads(10, 30), undoes, manager2(leads(32, 50))}, nil, fail, "replica 1 set spec.size of b back"},
		"beside a late write": {[]event{leads(10, 30), delayed, writesAt(35), manager2(leads(32, 50))}, nil, fail, "spec.size"},
		"by a fenced replica": {[]event{leads(10, 30), delayed, manager2(leads(32, 50))}, nil, pass, ""},
		"with the lease":      {[]event{leads(32, 50), undoes, manager2(leads(10, 30))}, nil, pass, ""},
	})
}

func TestLearningLastsUntilObjectsAreRelated(t *testing.T) {
	orphans := all(objectWrite(1, record.Created, "x", record.Deed{Foreign: true}),
		objectWrite(2, record.Created, "y", record.Deed{Foreign: true}))
	family := all(parent(1, "a", 1), secret(2, record.Created, "a1"))
	for name, test := range map[string]struct {
		history  event
		learning bool
	}{
		"no work":               {all(), false},
		"a childless parent":    {parent(1, "a", 1), true},
		"a parent with a child": {family, false},
		"a new kind of child":   {all(family, child(58, "a2")), true},
		"orphans":               {all(family, orphans), true},
		"an adopted orphan":     {all(family, orphans, objectWrite(9, record.Changed, "x", record.Deed{Foreign: true, Owner: "a"})), false},
	} {
		require.Equal(t, test.learning, objects.Of(run(test.history)).Learning(at(5)), name)
	}
}
