package oracle

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/objects"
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

// killedAt20 is a replica's fault, and finalList the list of its objects at the end.
func killedAt20(r *record.Record) {
	r.Replica, r.Faults = true, append(r.Faults, record.Fault{Scope: record.Scope{Manager: 1}, From: at(20), To: at(24)})
}

var finalList = objectWrite(49, record.Found, "a", record.Deed{Resource: "Database", Foreign: true})

type endStateCase struct {
	history, more []event
	want          record.Outcome
	evidence      string
}

// checkEndState compares the verdict on one finding. A finding without a verdict has passed.
func checkEndState(t *testing.T, finding string, cases map[string]endStateCase) {
	for name, test := range cases {
		t.Run(name, func(t *testing.T) {
			verdicts := JudgeBy(run(slices.Concat([]event{killedAt20}, test.history, test.more)...), EndState{})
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

// secret is a second kind of child.
func secret(when float64, verb, name string) event {
	return objectWrite(when, verb, name, record.Deed{Resource: "Secret", Owner: name[:1], Foreign: verb == record.Found})
}

// unfinishedParent has a finished parent before the fault, one that the fault interrupts, and a finished younger one.
var unfinishedParent = []event{
	parent(1, "a", 1), child(2, "a1"), secret(3, record.Created, "a2"), parent(19, "b", 1), child(19.5, "b1"), finalList,
	parent(30, "c", 1), child(36, "c1"), secret(37, record.Created, "c2"),
}

func TestParentsGetEveryKindOfChild(t *testing.T) {
	type events = []event
	checkEndState(t, "unfinished", map[string]endStateCase{
		"a child is missing":            {unfinishedParent, nil, fail, "Database b never got its Secret"},
		"it comes after a backlog":      {unfinishedParent, events{secret(45, record.Created, "b2")}, pass, ""},
		"no log shows its creation":     {unfinishedParent, events{secret(49, record.Found, "b2")}, pass, ""},
		"the parent was deleted":        {unfinishedParent, events{deleteParent(40, "b")}, pass, ""},
		"the parent got another spec":   {unfinishedParent, events{editParent(22, "b", 2)}, pass, ""},
		"not every parent gets one":     {unfinishedParent, events{parent(5, "d", 1), child(6, "d1")}, pass, ""},
		"no younger parent":             {unfinishedParent[:6], nil, skip, "keep creating objects"},
		"the objects were not listed":   {unfinishedParent[:5], unfinishedParent[6:], skip, "could not be listed"},
		"no parent got a child earlier": {unfinishedParent[5:], nil, skip, "no object got a child before"},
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
