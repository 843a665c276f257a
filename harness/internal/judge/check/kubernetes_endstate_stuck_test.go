package check

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/objects"
	"github.com/stormwatch/stormwatch/harness/record"
)

// setStatus makes the controller write the status of a parent object.
func setStatus(when float64, name, status string) event {
	return objectWrite(when, audit.Changed, name, audit.Write{Resource: "Database", Content: 1, Status: status})
}

// annotated makes the harness annotate a parent object at 151 s, to trigger a reconcile. finalizers are those that the object has at 152 s.
func annotated(name, finalizers string) event {
	return objectWrite(151, audit.Annotated, name, audit.Write{
		Resource: "Database", Foreign: true, Done: at(152), Finalizers: finalizers, Terminating: name == "a",
	})
}

// readyParents creates a parent object at each of the given times, named a, b and so on. Each parent gets one child and ends with the given
// status.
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
			writes = append(writes,
				objectWrite(40, audit.Changed, name+"1", audit.Write{Foreign: true, Owner: name, Status: status}))
		}
		return all(writes...)
	}
	relabeled := audit.Write{Resource: "Database", Foreign: true, Content: 1, Metadata: 7, Status: "phase Pending"}
	var victims events
	for _, name := range []string{"p", "q", "r", "s", "t", "u", "v"} {
		victims = append(victims, parent(21, name, 1), child(22, name+"1"), setStatus(23, name, "phase Failed"))
	}
	checkEndState(t, "failed status", map[string]endStateCase{
		"fails if a parent stays Failed while others with its spec are Ready": {
			ready, events{failed, end}, fail, `x ends with "phase Failed", while others with its spec end with`,
		},
		"fails if a parent goes from Ready to Errored and stays there": {
			ready, events{parent(19, "x", 1), setStatus(20, "x", "phase Ready"), setStatus(21, "x", "phase Errored"), end}, fail, "--known",
		},
		"fails if a parent's condition keeps a reason that names an error": {
			readyParents("Ready", 1, 3, 5, 35, 37),
			events{accepted, setStatus(21, "x", "not Ready (CreateFailed)"), end},
			fail, "CreateFailed",
		},
		"fails even if the fault leaves most parents Failed":       {ready, events{all(victims...), failed, end}, fail, "Database x"},
		"passes if every parent ends Ready":                        {ready, nil, pass, ""},
		"passes if the failed parent becomes Ready a minute later": {ready, events{failed, setStatus(81, "x", "phase Ready")}, pass, ""},
		"is not judged if the failed parent recovers only after the harness annotates it": {
			ready, events{failed, end, setStatus(151.5, "x", "phase Ready")}, doubt, "recovered only after an annotation",
		},
		"is not judged if the run ends while the controller may still retry": {
			ready, events{failed, listedAt(80)}, doubt, "may still retry",
		},
		"is not judged if the harness never annotated the failed parent": {ready, events{failed}, doubt, "no annotation"},
		"is not judged if another parent was also Failed for a while without a fault": {
			ready, events{failed, setStatus(30, "a", "phase Failed"), setStatus(33, "a", "phase Ready"), end}, doubt, "for a while",
		},
		"is not judged if only younger parents are Ready": {
			readyParents("phase Ready", 30, 31, 32, 33, 34), events{failed, end}, doubt, "older and a younger",
		},
		"is not judged if only older parents are Ready, as when a quota is used up": {
			readyParents("phase Ready", 1, 3, 5, 7, 9), events{failed, end}, doubt, "older and a younger",
		},
		"is not judged if the parent failed at once, since the controller may have rejected it": {
			ready, events{parent(19, "x", 1), setStatus(21, "x", "phase Failed"), end}, doubt, "may have rejected",
		},
		"is not judged if the parent ends Completed instead of Ready": {
			ready, events{accepted, setStatus(21, "x", "phase Completed"), end}, doubt, "need not be a failure",
		},
		"is not judged if the parent stays Pending, as the others were at first": {
			ready, events{accepted, end}, doubt, "others have had that status",
		},
		"is not judged if only the failed parent's Pod has failed": {
			ready, events{failed, kubelet("abcd", "Ready"), kubelet("x", "phase Failed"), end}, doubt, "differently",
		},
		"is not judged if the Pods of all parents have failed": {
			ready, events{failed, kubelet("abcdefx", "phase Failed"), end}, doubt, "differently",
		},
		"is not judged if the failed parent's Pod never got a status while other Pods are Ready": {
			ready, events{failed, kubelet("abcde", "Ready"), end}, doubt, "differently",
		},
		"fails if the failed parent's Pod is Ready like the other Pods": {
			ready, events{failed, kubelet("abcdx", "Ready"), end}, fail, "Database x",
		},
		"passes if the failed parent has different labels from the others": {
			ready, events{failed, objectWrite(20, audit.Changed, "x", relabeled), end}, pass, "",
		},
		"is not tested if fewer than 5 other parents have the same spec": {ready[8:], events{failed, end}, skip, "no 5 objects"},
	})
	stuck := objects.Of(run(killedAt20, all(ready...), failed, listedAt(150))).Stuck()
	require.Len(t, stuck, 1)
	require.Equal(t, "x", stuck[0].UID)
}

// finalized creates a parent object and gives it the finalizer f, which keeps the object from being removed after its deletion.
func finalized(when float64, name string) event {
	return all(parent(when, name, 1),
		objectWrite(when+0.1, audit.Changed, name, audit.Write{Resource: "Database", Finalizers: "f"}))
}

// deleting makes another client delete a parent object that still has its finalizer.
func deleting(when float64, name string) event {
	return func(r *record.Record) {
		objectWrite(when, audit.Deleted, name, audit.Write{
			Resource: "Database", Foreign: true, Finalizers: "f", Terminating: true,
		})(r)
		r.Kubernetes.Writes[len(r.Kubernetes.Writes)-1].UID = name
	}
}

// released makes the controller remove the finalizer of a deleted parent object.
func released(when float64, name string) event {
	return objectWrite(when, audit.Changed, name, audit.Write{Resource: "Database", Terminating: true})
}

func TestFinalizersMustNotBeForgotten(t *testing.T) {
	type events = []event
	kept := events{finalized(1, "a"), finalized(2, "b"), finalized(3, "c"), deleting(21, "a")}
	prompt, goes := all(deleting(35, "b"), released(36, "b")), all(listedAt(150), annotated("a", ""))
	checkEndState(t, "keeps a finalizer", map[string]endStateCase{
		"fails if the controller removes a finalizer only after the harness annotates the object": {
			kept, events{prompt, goes}, fail, "Database a was deleted, but kept its finalizer f for 2m11s",
		},
		"fails if a finalizer waits for an annotation while an object that is deleted later goes at once": {
			kept, events{goes, deleting(153, "b"), released(154, "b")}, fail, "kept its finalizer",
		},
		"passes if the finalizer is removed soon after the fault":                           {kept, events{released(40, "a")}, pass, ""},
		"passes if the object is gone at the end although no write of its removal was seen": {kept, events{listedAt(150, "a")}, pass, ""},
		"is not judged if the finalizer stays even after the annotation": {
			kept, events{prompt, listedAt(150), annotated("a", "f")}, doubt, "may wait on purpose",
		},
		"passes if a claim keeps only a finalizer that kube-controller-manager would remove": {
			kept[:3],
			events{objectWrite(21, audit.Changed, "claim", audit.Write{Finalizers: "kubernetes.io/pvc-protection", Terminating: true})},
			pass, "",
		},
		"passes if the finalizer outlasts the annotation and is removed later": {
			kept, events{prompt, listedAt(150), annotated("a", "f"), released(158, "a")}, pass, "",
		},
		"is not judged if an object that is deleted later keeps its finalizer too": {
			kept, events{goes, deleting(153, "b")}, doubt, "others wait too",
		},
		"is not judged if another object kept its finalizer for 14 s without a fault": {
			kept, events{prompt, deleting(5, "c"), released(19, "c"), goes}, doubt, "others wait too",
		},
		"is not tested if no object was deleted during a fault": {
			kept[:3], events{deleting(60, "a"), goes}, skip, "deleted during a fault",
		},
	})
	for name, test := range map[string]struct {
		history         event
		stuck, controls int
	}{
		"an object that has kept its finalizer for over two minutes is stuck":          {listedAt(150), 1, 0},
		"an object is not stuck while the controller may still retry":                  {listedAt(80), 0, 0},
		"the harness picks an object to delete for comparison if no other was deleted": {goes, 0, 1},
		"the harness needs no object for comparison if another was deleted promptly":   {all(prompt, goes), 0, 0},
	} {
		set := objects.Of(run(killedAt20, all(kept...), test.history))
		require.Len(t, set.Stuck(), test.stuck, name)
		require.Len(t, set.Controls(), test.controls, name)
	}
}

// cronLike creates a parent object of the given resource that gets another child every 10 s, as a CronJob does.
func cronLike(resource string) event {
	history := []event{objectWrite(1, audit.Created, "z", audit.Write{Resource: resource, Foreign: true, Content: 9})}
	for when := 9.0; when < 150; when += 10 {
		history = append(history, child(when, fmt.Sprint("z", when)))
	}

	return all(history...)
}

func TestGrowthDelaysOnlyItsOwnResource(t *testing.T) {
	type events = []event
	queued := all(objectWrite(40, audit.Created, "q", audit.Write{Resource: "Schedule", Foreign: true}), child(140, "q1"))
	checkEndState(t, "unfinished", map[string]endStateCase{
		"fails for a missing child while a parent of another resource keeps getting children": {
			unfinishedParent, events{cronLike("Schedule")}, fail, "Database b",
		},
		"is not judged while a parent of the same resource keeps getting children": {
			unfinishedParent, events{cronLike("Database")}, doubt, "backlog",
		},
		"is not judged while the controller works off a backlog of another resource": {unfinishedParent, events{queued}, doubt, "backlog"},
	})

	ready := all(readyParents("phase Ready", 1, 3, 5, 35, 37, 39)...)
	for name, history := range map[string]event{
		"a failed parent is stuck although another resource keeps growing": all(
			ready, parent(19, "x", 1), child(19.2, "x1"), setStatus(21, "x", "phase Failed"),
		),
		"an object with a finalizer is stuck although another resource keeps growing": all(finalized(1, "a"), deleting(21, "a")),
	} {
		set := objects.Of(run(killedAt20, history, cronLike("Schedule"), listedAt(150)))
		require.Len(t, set.Stuck(), 1, name)
		require.Equal(t, at(21)+objects.RetryTime, set.Drained(at(40)), name)
	}
}
