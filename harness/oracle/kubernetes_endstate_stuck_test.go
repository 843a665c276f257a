package oracle

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/extensions/kubernetes/judge/kube/objects"
	"github.com/stormwatch/stormwatch/harness/record"
)

// setStatus is the controller's write of a parent's status.
func setStatus(when float64, name, status string) event {
	return objectWrite(when, record.Changed, name, record.Deed{Resource: "Database", Content: 1, Status: status})
}

// annotated is the harness's annotation of a parent, which has these finalizers a moment later.
func annotated(name, finalizers string) event {
	return objectWrite(151, record.Annotated, name, record.Deed{
		Resource: "Database", Foreign: true, Done: at(152), Finalizers: finalizers, Terminating: name == "a",
	})
}

// readyParents are created at some instants, and named a, b and so on. Each gets a child, and ends with a status.
func readyParents(status string, times ...float64) (history []event) {
	for i, when := range times {
		name := fmt.Sprintf("%c", 'a'+i)
		history = append(history, parent(when, name, 1), setStatus(when+0.1, name, "phase Pending"), child(when+0.2, name+"1"),
			setStatus(when+0.3, name, status))
	}
	return history
}

func TestParentsMustNotFailForGood(t *testing.T) {
	type events = []event
	ready := readyParents("phase Ready", 1, 3, 5, 35, 37, 39)
	accepted := all(parent(19, "x", 1), setStatus(19.1, "x", "phase Pending"), child(19.2, "x1"))
	end := all(listedAt(150), annotated("x", ""))
	failed := all(accepted, setStatus(21, "x", "phase Failed"))
	kubelet := func(parents, status string) event {
		var writes events
		for name := range strings.SplitSeq(parents, "") {
			writes = append(writes, objectWrite(40, record.Changed, name+"1", record.Deed{Foreign: true, Owner: name, Status: status}))
		}
		return all(writes...)
	}
	relabeled := record.Deed{Resource: "Database", Foreign: true, Content: 1, Metadata: 7, Status: "phase Pending"}
	var victims events
	for _, name := range []string{"p", "q", "r", "s", "t", "u", "v"} {
		victims = append(victims, parent(21, name, 1), child(22, name+"1"), setStatus(23, name, "phase Failed"))
	}
	checkEndState(t, "failed status", map[string]endStateCase{
		"it stays failed": {ready, events{failed, end}, fail, `x ends with "phase Failed", while others with its spec end with`},
		"it was ready first": {
			ready, events{parent(19, "x", 1), setStatus(20, "x", "phase Ready"), setStatus(21, "x", "phase Errored"), end}, fail, "--known",
		},
		"a condition has an error": {
			readyParents("Ready", 1, 3, 5, 35, 37),
			events{accepted, setStatus(21, "x", "not Ready (CreateFailed)"), end},
			fail, "CreateFailed",
		},
		"faults hit most parents": {ready, events{all(victims...), failed, end}, fail, "Database x"},
		"all end well":            {ready, nil, pass, ""},
		"it is retried":           {ready, events{failed, setStatus(81, "x", "phase Ready")}, pass, ""},
		"it is retried when annotated": {
			ready, events{failed, end, setStatus(151.5, "x", "phase Ready")}, skip, "recovered only after an annotation",
		},
		"it may be retried":    {ready, events{failed, listedAt(80)}, skip, "may still retry"},
		"it was not annotated": {ready, events{failed}, skip, "no annotation"},
		"the status cycles": {
			ready, events{failed, setStatus(30, "a", "phase Failed"), setStatus(33, "a", "phase Ready"), end}, skip, "for a while",
		},
		"the oldest fail first": {readyParents("phase Ready", 30, 31, 32, 33, 34), events{failed, end}, skip, "older and a younger"},
		"a quota is used up":    {readyParents("phase Ready", 1, 3, 5, 7, 9), events{failed, end}, skip, "older and a younger"},
		"it is rejected":        {ready, events{parent(19, "x", 1), setStatus(21, "x", "phase Failed"), end}, skip, "may have rejected"},
		"it has completed":      {ready, events{accepted, setStatus(21, "x", "phase Completed"), end}, skip, "need not be a failure"},
		"it is slow":            {ready, events{accepted, end}, skip, "others have had that status"},
		"its Pod has failed":    {ready, events{failed, kubelet("abcd", "Ready"), kubelet("x", "phase Failed"), end}, skip, "differently"},
		"others survived that":  {ready, events{failed, kubelet("abcdefx", "phase Failed"), end}, skip, "differently"},
		"its Pod never ran":     {ready, events{failed, kubelet("abcde", "Ready"), end}, skip, "differently"},
		"its Pod ran as usual":  {ready, events{failed, kubelet("abcdx", "Ready"), end}, fail, "Database x"},
		"it has other labels": {
			ready, events{failed, objectWrite(20, record.Changed, "x", relabeled), end}, pass, "",
		},
		"too few parents": {ready[8:], events{failed, end}, skip, "no 5 objects"},
	})
	stuck := objects.Of(run(killedAt20, all(ready...), failed, listedAt(150))).Stuck()
	require.Len(t, stuck, 1)
	require.Equal(t, "x", stuck[0].UID)
}

// finalized is a parent that gets a finalizer. deleting is its deletion, and released the removal of that finalizer.
func finalized(when float64, name string) event {
	return all(parent(when, name, 1), objectWrite(when+0.1, record.Changed, name, record.Deed{Resource: "Database", Finalizers: "f"}))
}

func deleting(when float64, name string) event {
	return func(r *record.Record) {
		objectWrite(when, record.Deleted, name, record.Deed{Resource: "Database", Foreign: true, Finalizers: "f", Terminating: true})(r)
		r.Deeds[len(r.Deeds)-1].UID = name
	}
}

func released(when float64, name string) event {
	return objectWrite(when, record.Changed, name, record.Deed{Resource: "Database", Terminating: true})
}

func TestFinalizersMustNotBeForgotten(t *testing.T) {
	type events = []event
	kept := events{finalized(1, "a"), finalized(2, "b"), finalized(3, "c"), deleting(21, "a")}
	prompt, goes := all(deleting(35, "b"), released(36, "b")), all(listedAt(150), annotated("a", ""))
	checkEndState(t, "keeps a finalizer", map[string]endStateCase{
		"an annotation releases it": {kept, events{prompt, goes}, fail, "Database a was deleted, but kept its finalizer f for 2m11s"},
		"a control is deleted":      {kept, events{goes, deleting(153, "b"), released(154, "b")}, fail, "kept its finalizer"},
		"the next leader does":      {kept, events{released(40, "a")}, pass, ""},
		"no log shows the removal":  {kept, events{listedAt(150, "a")}, pass, ""},
		"it waits on purpose":       {kept, events{prompt, listedAt(150), annotated("a", "f")}, skip, "may wait on purpose"},
		"it goes later by itself":   {kept, events{prompt, listedAt(150), annotated("a", "f"), released(158, "a")}, pass, ""},
		"every finalizer is slow":   {kept, events{goes, deleting(153, "b")}, skip, "others wait too"},
		"one waits without a fault": {kept, events{prompt, deleting(5, "c"), released(19, "c"), goes}, skip, "others wait too"},
		"no fault was near":         {kept[:3], events{deleting(60, "a"), goes}, skip, "deleted during a fault"},
	})
	for name, test := range map[string]struct {
		history         event
		stuck, controls int
	}{
		"it has been kept for long": {listedAt(150), 1, 0},
		"it may still be retried":   {listedAt(80), 0, 0},
		"no other was deleted":      {goes, 0, 1},
		"another has gone promptly": {all(prompt, goes), 0, 0},
	} {
		set := objects.Of(run(killedAt20, all(kept...), test.history))
		require.Len(t, set.Stuck(), test.stuck, name)
		require.Len(t, set.Controls(), test.controls, name)
	}
}

// cronLike is a parent that gets another child every 10 s.
func cronLike(resource string) event {
	history := []event{objectWrite(1, record.Created, "z", record.Deed{Resource: resource, Foreign: true, Content: 9})}
	for when := 9.0; when < 150; when += 10 {
		history = append(history, child(when, fmt.Sprint("z", when)))
	}

	return all(history...)
}

func TestGrowthDelaysOnlyItsOwnResource(t *testing.T) {
	type events = []event
	queued := all(objectWrite(40, record.Created, "q", record.Deed{Resource: "Schedule", Foreign: true}), child(140, "q1"))
	checkEndState(t, "unfinished", map[string]endStateCase{
		"another resource grows":         {unfinishedParent, events{cronLike("Schedule")}, fail, "Database b"},
		"its own resource grows":         {unfinishedParent, events{cronLike("Database")}, skip, "backlog"},
		"another resource has a backlog": {unfinishedParent, events{queued}, skip, "backlog"},
	})

	ready := all(readyParents("phase Ready", 1, 3, 5, 35, 37, 39)...)
	for name, history := range map[string]event{
		"a failed parent": all(ready, parent(19, "x", 1), child(19.2, "x1"), setStatus(21, "x", "phase Failed")),
		"a finalizer":     all(finalized(1, "a"), deleting(21, "a")),
	} {
		set := objects.Of(run(killedAt20, history, cronLike("Schedule"), listedAt(150)))
		require.Len(t, set.Stuck(), 1, name)
		require.Equal(t, at(21)+objects.RetryTime, set.Drained(at(40)), name)
	}
}
