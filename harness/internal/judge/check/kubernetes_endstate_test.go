package check

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/objects"
	"github.com/stormwatch/stormwatch/harness/record"
)

// objectWrite adds a write to a Kubernetes object. The object's name also serves as its UID.
func objectWrite(when float64, verb, name string, d audit.Write) event {
	d.Cluster, d.At, d.Did, d.Object, d.Name = "alpha", at(when), verb, name, name
	if d.Resource != "" {
		d.Object = d.Resource + " " + name
	}
	d.Done = max(d.Done, d.At)
	if verb != audit.Deleted {
		d.UID = name
	}
	return func(r *record.Record) { r.Kubernetes.Writes = append(r.Kubernetes.Writes, d) }
}

func parent(when float64, name string, spec uint64) event {
	return objectWrite(when, audit.Created, name, audit.Write{Resource: "Database", Foreign: true, Content: spec})
}

func editParent(when float64, name string, spec uint64) event {
	return objectWrite(when, audit.Changed, name, audit.Write{Resource: "Database", Foreign: true, Content: spec})
}

func deleteParent(when float64, name string) event {
	return objectWrite(when, audit.Deleted, name, audit.Write{Resource: "Database", Foreign: true})
}

// child makes the controller create a child object. The first letter of the name is the child's parent, so b1 belongs to b.
func child(when float64, name string) event {
	return objectWrite(when, audit.Created, name, audit.Write{Owner: name[:1]})
}

// killedAt20 makes the manager a replica of a Kubernetes controller, and gives that replica a fault from 20 s to 24 s.
func killedAt20(r *record.Record) {
	r.Kubernetes.IsReplica, r.Faults = true, append(r.Faults, record.Fault{Scope: record.Scope{Manager: 1}, From: at(20), To: at(24)})
}

// endsAt makes the run end 10 s after when. It does nothing if an earlier event has already moved the end of the run.
func endsAt(when float64) event {
	return func(r *record.Record) {
		if r.ManagerClose == at(50) {
			r.ManagerClose, r.ManagerClosed, r.End = at(when+10), at(when+10), at(when+10)
		}
	}
}

// listedAt adds the harness's final listing of the objects that still exist, leaving out those named in gone. It also ends the run. It does
// nothing if an earlier event has already ended the run.
func listedAt(when float64, gone ...string) event {
	return func(r *record.Record) {
		if r.ManagerClose != at(50) {
			return
		}
		endsAt(when)(r)
		last := map[string]audit.Write{}
		for _, d := range slices.SortedStableFunc(slices.Values(r.Kubernetes.Writes), func(a, b audit.Write) int {
			return int(a.Done - b.Done)
		}) {
			if d.UID != "" || d.Did == audit.Deleted {
				last[d.Name] = d
			}
		}
		for _, name := range slices.Sorted(maps.Keys(last)) {
			if d := last[name]; d.UID != "" && (!d.Terminating || d.Finalizers != "") && !slices.Contains(gone, name) {
				d.Did, d.Foreign, d.At, d.Done = audit.Found, true, at(when), at(when)
				r.Kubernetes.Writes = append(r.Kubernetes.Writes, d)
			}
		}
	}
}

type endStateCase struct {
	history, more []event
	want          record.Outcome
	evidence      string
}

// checkEndState runs the end state check on each row, and compares the verdict about the given finding with the row's expectation. If the
// check returns no verdict about that finding, the outcome counts as passed.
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

const pass, fail, skip, doubt = record.Passed, record.Failed, record.Skipped, record.NotJudged

func TestDuplicatesAreComparedBySpec(t *testing.T) {
	type events = []event
	twins := events{parent(1, "a", 1), child(2, "a1"), parent(21, "b", 1), child(22, "b1"), child(25, "b2")}
	checkEndState(t, "too many children", map[string]endStateCase{
		"fails if a parent gets two children and another with the same spec got one": {
			twins, nil, fail, "replica 1 created b2, so Database b had 2 identical children",
		},
		"fails and names the child whose delayed creation completed second": {
			twins[:4],
			events{objectWrite(21.5, audit.Created, "b0", audit.Write{Owner: "b", Done: at(30)})},
			fail,
			"created b0",
		},
		"fails if the parent's spec changes only after the second child was created": {
			twins, events{editParent(30, "b", 2)}, fail, "created b2",
		},
		"fails if every parent's spec is edited but only one parent gets a second child": {
			twins, events{editParent(3, "a", 2), editParent(23, "b", 2)}, fail, "created b2",
		},
		"passes if every parent gets a second child after the same edit": {
			twins, events{editParent(3, "a", 2), child(4, "a2"), editParent(23, "b", 2)}, pass, "",
		},
		"passes if the second child suits the spec that the parent had before an edit": {
			twins, events{child(2, "a2"), parent(3, "c", 2), child(4, "c1"), editParent(23, "b", 2)}, pass, "",
		},
		"passes if each parent gets two children": {twins, events{child(3, "a2")}, pass, ""},
		"is not tested if the older parent also gets a second child after the fault": {
			twins, events{child(30, "a2")}, skip, "no Database with the same spec",
		},
		"passes if the first child was deleted before the second was created": {
			twins, events{objectWrite(23, audit.Deleted, "b1", audit.Write{})}, pass, "",
		},
		"passes if another client changed the first child before the second was created": {
			twins,
			events{objectWrite(23, audit.Changed, "b1", audit.Write{Foreign: true, Owner: "b"})},
			pass,
			"",
		},
		"is not tested if no other parent has the edited spec of the parent with two children": {
			twins, events{editParent(21.5, "b", 2)}, skip, "no Database with the same spec",
		},
		"is not tested if no parent gets a child after the fault": {twins[:2], nil, skip, "no object got a child after"},
	})
}

func TestDuplicatesMustRaiseTheTotal(t *testing.T) {
	type events = []event
	updated := func(when float64, name string) event {
		return objectWrite(when, audit.Created, name, audit.Write{Owner: name[:1], Content: 2})
	}

	// The parents a to e get one child for their first spec, and another for their second spec. The parent x is edited during the fault, so
	// the controller sees only its second spec and creates two children at once.
	var grown events
	for _, name := range []string{"a", "b", "c", "d", "e"} {
		grown = append(grown, parent(1, name, 1), child(2, name+"1"), editParent(5, name, 2), updated(6, name+"2"))
	}
	grown = append(grown, parent(21, "x", 1), editParent(23, "x", 2), updated(25, "x1"), updated(25.1, "x2"))

	checkEndState(t, "too many children", map[string]endStateCase{
		"passes if the parent ends with as many children as the other parents": {grown, nil, pass, ""},
		"passes if the parent gets a third child after another edit": {
			grown, events{editParent(30, "x", 3), child(31, "x3")}, pass, "",
		},
		"passes if a third child replaces one that another client has changed": {
			grown, events{touched(26, "x1"), updated(27, "x3")}, pass, "",
		},
		"fails if the parent gets three identical children while the others have two in all": {
			grown, events{updated(25.2, "x3")}, fail, "Database x",
		},
		"fails if the parent gets two identical children and then a different third one": {
			grown, events{child(26, "x3")}, fail, "created x2",
		},
	})
}

func TestEachKindOfParentHasItsVerdict(t *testing.T) {
	cache := audit.Write{Resource: "Cache", Foreign: true, Content: 9}
	databases := all(parent(1, "a", 1), parent(21, "b", 1))
	caches := all(objectWrite(1, audit.Created, "c", cache), objectWrite(21, audit.Created, "d", cache))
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
		return objectWrite(when, audit.Created, name, audit.Write{Foreign: true})
	}
	adopts := func(when float64, name string) event {
		return objectWrite(when, audit.Changed, name, audit.Write{Foreign: true, Owner: "a"})
	}
	deletes := func(when float64, name string) event {
		return objectWrite(when, audit.Deleted, name, audit.Write{})
	}
	adoption := events{parent(1, "a", 1), orphan(4, "y"), adopts(21, "y"), orphan(2, "x"), adopts(3, "x"), deletes(25, "y")}
	checkEndState(t, "deletes what was adopted", map[string]endStateCase{
		"fails if the controller deletes an object that another client adopted during the fault": {
			adoption, nil, fail, "replica 1 deleted y 4s after another client had adopted it",
		},
		"is not tested if the controller also deletes adopted objects without a fault": {
			adoption, events{deletes(7, "x")}, skip, "without a fault too",
		},
		"is not tested if no object was adopted before the fault": {
			adoption[:3], events{deletes(25, "y")}, skip, "was adopted before the first fault",
		},
		"passes if the object's new owner was deleted first": {adoption, events{deleteParent(22, "a")}, pass, ""},
		"passes if the controller wrote the object with its new owner before deleting it": {
			adoption, events{objectWrite(23, audit.Changed, "y", audit.Write{Owner: "a"})}, pass, "",
		},
		"passes if the deletion was conditional on the object's newest version": {
			adoption[:5], events{objectWrite(25, audit.Deleted, "y", audit.Write{Checked: true})}, pass, "",
		},
	})
}

// touched makes a client other than the controller, such as a kubelet, change a child object.
func touched(when float64, name string) event {
	return objectWrite(when, audit.Changed, name, audit.Write{Foreign: true, Owner: name[:1]})
}

// scaled makes a client other than the controller change an object through a subresource, as kubectl scale does.
func scaled(when float64, resource, name string) event {
	return func(r *record.Record) {
		objectWrite(when, audit.Changed, name, audit.Write{Resource: resource, Foreign: true, Partial: true})(r)
		r.Kubernetes.Writes[len(r.Kubernetes.Writes)-1].UID = ""
	}
}

func TestDuplicatesSpareScalingAndDemand(t *testing.T) {
	type events = []event
	twins := events{parent(1, "a", 1), child(2, "a1"), parent(21, "b", 1), child(22, "b1")}
	checkEndState(t, "too many children", map[string]endStateCase{
		"passes if an older parent also got a second child, after a kubelet changed its first": {
			twins, events{touched(2.5, "a1"), child(3, "a2"), child(25, "b2")}, pass, "",
		},
		"passes if the parent was scaled before it got a second child": {
			twins, events{scaled(24, "Database", "b"), child(25, "b2")}, pass, "",
		},
		"fails if only the parent's metadata was patched before it got a second child": {
			twins,
			events{objectWrite(23, audit.Changed, "b", audit.Write{Resource: "Database", Partial: true}), child(25, "b2")},
			fail, "b2",
		},
		"is not judged if the second child comes long after the fault, since demand may have risen": {
			twins, events{child(40, "b2")}, doubt, "adds some without a fault too",
		},
		"is not judged if a parent that is created long after the fault also gets two children": {
			twins, events{child(25, "b2"), parent(60, "c", 1), child(61, "c1"), child(61, "c2")}, doubt, "too",
		},
		"fails if a replica creates the second child just after it becomes the leader": {
			twins, events{leads(39, 160), child(40, "b2")}, fail, "created b2",
		},
	})
}

func TestDuplicatesAreComparedWithMostParents(t *testing.T) {
	type events = []event
	deletes := func(when float64, name string) event {
		return objectWrite(when, audit.Deleted, name, audit.Write{})
	}
	history := events{child(2, "a2")} // Parent a gets two children, and the other older parents get one.
	for i, name := range []string{"a", "b", "c", "d", "e", "f"} {
		history = append(history, parent(float64(i), name, 1), child(float64(i)+0.5, name+"1"))
	}
	history = append(history, parent(60, "x", 1), child(61, "x1"))
	checkEndState(t, "too many children", map[string]endStateCase{
		"fails if the controller creates a second child and deletes it half a second later": {
			history, events{child(61.5, "x2"), deletes(62, "x2")}, fail, "most older parents with its spec got 1",
		},
		"is not judged if too few older parents exist to compare with": {
			history[5:], events{child(61.5, "x2"), deletes(62, "x2")}, doubt, "adds some without a fault",
		},
		"is not judged if the second child is kept": {history, events{child(61.5, "x2")}, doubt, "it may have needed them"},
		"is not judged if the second child is deleted only after 13 s": {
			history, events{child(61.5, "x2"), deletes(75, "x2")}, doubt, "it may have needed them",
		},
		"is not judged if both children are deleted soon afterwards": {
			history, events{child(61.5, "x2"), deletes(62, "x1"), deletes(63, "x2")}, doubt, "may have needed",
		},
		"is not judged if the controller creates a second child and deletes the first": {
			history, events{child(80, "x2"), deletes(81, "x1")}, doubt, "it may have needed them",
		},
		"passes if the second child replaces one that another client has changed": {
			history,
			events{touched(61.2, "x1"), child(61.5, "x2"), deletes(62, "x1")},
			pass, "",
		},
	})
}

// secret adds a write to a Secret, which is the second kind of child in these histories. The first letter of the name is its parent.
func secret(when float64, verb, name string) event {
	return objectWrite(when, verb, name, audit.Write{Resource: "Secret", Owner: name[:1], Foreign: verb == audit.Found})
}

// unfinishedParent is a history with three parent objects. Parents a and c, created before and after the fault, each get a child and a
// Secret. Parent b is created just before the fault, and never gets its Secret.
var unfinishedParent = []event{
	parent(1, "a", 1), child(2, "a1"), secret(3, audit.Created, "a2"), parent(19, "b", 1), child(19.5, "b1"),
	parent(30, "c", 1), child(36, "c1"), secret(37, audit.Created, "c2"),
}

func TestParentsGetEveryKindOfChild(t *testing.T) {
	type events = []event
	childless := slices.Concat(unfinishedParent[:4], unfinishedParent[5:])
	edits := events{editParent(4, "a", 2), editParent(22, "b", 2), editParent(39, "c", 2)}
	edited := JudgeBy(run(killedAt20, all(unfinishedParent...), all(edits...), listedAt(150)), EndState{})
	require.Equal(t, at(19), edited[0].At, "the diagnosis looks for a reconcile from then on")
	checkEndState(t, "unfinished", map[string]endStateCase{
		"fails for a missing Secret although every parent's spec is edited": {
			unfinishedParent, edits, fail, "Database b had not got its Secret",
		},
		"passes if the parent was edited before it got any child": {childless, edits, pass, ""},
		"passes if the parent was edited before the next leader took over": {
			unfinishedParent, append(events{leads(35, 160)}, edits...), pass, "",
		},
		"fails if the parent that the fault interrupted never gets its Secret": {
			unfinishedParent, nil, fail, "Database b had not got its Secret",
		},
		"passes if the Secret is created late": {unfinishedParent, events{secret(45, audit.Created, "b2")}, pass, ""},
		"passes if the final listing has the Secret although its creation was not seen": {
			unfinishedParent, events{listedAt(150), secret(150, audit.Found, "b2")}, pass, "",
		},
		"passes if the parent without a Secret was deleted":           {unfinishedParent, events{deleteParent(40, "b")}, pass, ""},
		"passes if only the parent without a Secret got another spec": {unfinishedParent, events{editParent(22, "b", 2)}, pass, ""},
		"passes if a parent from before the fault got no Secret either": {
			unfinishedParent, events{parent(5, "d", 1), child(6, "d1")}, pass, "",
		},
		"is not tested if no parent is created after the fault":   {unfinishedParent[:5], nil, skip, "keep creating objects"},
		"is not tested if the objects were not listed at the end": {unfinishedParent, events{endsAt(150)}, skip, "no object was listed"},
		"is not tested if no parent got a child before the fault": {unfinishedParent[5:], nil, skip, "no object got a child before"},
		"passes if the final listing lacks the parent although its deletion was not seen": {
			unfinishedParent, events{listedAt(150, "b")}, pass, "",
		},
		"is not judged if the controller is still working off a backlog at the end": {
			unfinishedParent, events{parent(40, "d", 1), child(140, "d1")}, doubt, "its Secret, but the controller had not worked",
		},
		"is not tested if the controller has only begun to serve parents with another spec at the end": {
			unfinishedParent,
			events{secret(21, audit.Created, "b2"), parent(40, "d", 2), parent(41, "e", 2), child(149, "d1")},
			skip, "had not worked off",
		},
		"passes if the only parent without children has a spec that no other parent has": {
			unfinishedParent, events{secret(21, audit.Created, "b2"), parent(40, "d", 2)}, pass, "",
		},
		"is not judged if the run ends while the controller may still retry": {
			unfinishedParent, events{listedAt(75)}, doubt, "may still retry",
		},
		"fails for a missing Secret if the controller's only recent write is a routine status update": {
			unfinishedParent, events{setStatus(5, "a", ""), setStatus(149, "a", "")}, fail, "had not got",
		},
		"passes if the Secret exists and was changed through a subresource": {
			unfinishedParent, events{secret(21, audit.Created, "b2"), scaled(25, "Secret", "b2")}, pass, "",
		},
		"passes if the parent without a Secret was scaled": {unfinishedParent, events{scaled(21, "Database", "b")}, pass, ""},
		"is not judged if the parent's status says that it has failed": {
			unfinishedParent, events{setStatus(35, "b", "phase Failed")}, doubt, "says that it has failed",
		},
		"is not judged if a parent without children has the status Rejected": {
			childless, events{setStatus(20, "b", "phase Rejected")}, doubt, "may have rejected",
		},
		"fails if a parent without children keeps the status with which other parents began": {
			childless,
			events{setStatus(1.5, "a", "phase New"), setStatus(20, "b", "phase New")},
			fail, "had not got",
		},
		"is not judged if the parent's first child has failed": {
			unfinishedParent,
			events{objectWrite(21, audit.Changed, "b1", audit.Write{Foreign: true, Owner: "b", Status: "phase Failed"})},
			doubt, "treated its children differently",
		},
	})
}

func TestLateWriteMustNotUndo(t *testing.T) {
	undoes := objectWrite(33, audit.Changed, "b", audit.Write{Undoes: "spec.size"})
	delayed := objectWrite(29, audit.Changed, "b", audit.Write{Undoes: "spec.size", Done: at(33)})
	checkEndState(t, "undoes a write", map[string]endStateCase{
		"fails if a former leader undoes a write after it has lost the lease": {
			[]event{leads(10, 30), undoes, manager2(leads(32, 50))}, nil, fail, "replica 1 set spec.size of b back",
		},
		"fails if a delayed write undoes another and its replica also writes without the lease": {
			[]event{leads(10, 30), delayed, writesAt(35), manager2(leads(32, 50))}, nil, fail, "spec.size",
		},
		"passes if the undoing write was sent under the lease and its replica then stops writing": {
			[]event{leads(10, 30), delayed, manager2(leads(32, 50))}, nil, pass, "",
		},
		"passes if the current leader undoes a write": {[]event{leads(32, 50), undoes, manager2(leads(10, 30))}, nil, pass, ""},
	})
}

func TestLearningLastsUntilObjectsAreRelated(t *testing.T) {
	orphans := all(objectWrite(1, audit.Created, "x", audit.Write{Foreign: true}),
		objectWrite(2, audit.Created, "y", audit.Write{Foreign: true}))
	family := all(parent(1, "a", 1), secret(2, audit.Created, "a1"))
	for name, test := range map[string]struct {
		history  event
		learning bool
	}{
		"does not learn if there are no objects":                {all(), false},
		"keeps learning while a parent has no child":            {parent(1, "a", 1), true},
		"stops learning once the parent has a child":            {family, false},
		"keeps learning just after a new kind of child appears": {all(family, child(58, "a2")), true},
		"keeps learning while objects without an owner exist":   {all(family, orphans), true},
		"stops learning once an object without an owner has been adopted": {
			all(family, orphans, objectWrite(9, audit.Changed, "x", audit.Write{Foreign: true, Owner: "a"})), false,
		},
	} {
		require.Equal(t, test.learning, objects.Of(run(test.history)).Learning(at(5)), name)
	}
}
