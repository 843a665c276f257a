package controller

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/objects"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Hit records one injection of a fault into a controller, together with the details that later faults need to choose a different target.
type Hit struct {
	audit.Hit
	// parent is the parent object whose reconcile the fault affected, and reconcile is the number of that reconcile. Both are zero unless
	// the fault affected exactly one reconcile.
	parent    *objects.Object
	reconcile int
}

func (h Hit) isInReconcileOf(w *objects.Write) bool {
	return w.Reconcile != nil && h.reconcile == w.Reconcile.Number && h.parent.UID == w.Reconcile.Parent.UID
}

// hitList holds the [Hit] of every fault injected so far, and is safe for concurrent use.
type hitList struct {
	mu   sync.Mutex
	list []Hit
}

// Hits returns a [Hit] for each fault that has been injected into the controller so far, including those that found no target.
func (g *group) Hits() []Hit {
	g.hits.mu.Lock()
	defer g.hits.mu.Unlock()
	return slices.Clone(g.hits.list)
}

// summarizeHits returns what the faults have hit, for the record.
func (g *group) summarizeHits() *audit.Hits {
	hits := &audit.Hits{HasCheck: g.HasCheck}
	counted := map[string]bool{}
	for _, h := range g.Hits() {
		hits.List = append(hits.List, h.Hit)
		if !counted[h.Fault] {
			counted[h.Fault] = true
			hits.Omitted += len(g.UntriedTargets(h.Fault))
		}
	}
	return hits
}

func (g *group) addHit(h Hit) {
	if h.Untested == "" {
		g.Run.Note("%s", h.Event)
	}
	g.hits.mu.Lock()
	defer g.hits.mu.Unlock()
	g.hits.list = append(g.hits.list, h)
}

// addMiss records that a fault found no target, and returns a [runstate.SkipError] with the reason.
func (g *group) addMiss(fault, target, format string, args ...any) error {
	why := fmt.Sprintf(format, args...)
	g.addHit(Hit{Hit: audit.Hit{Fault: fault, Target: target, Untested: why}})
	return runstate.SkipError(why)
}

func (g *group) snapshot() *record.Record { return g.Run.Recorder.Until(g.Run.Elapsed()) }

// reconcileTimeout is how long a fault waits for the write or watch event that it targets. Faults only target the kinds of write that the
// controller has made within this time, since older ones may not recur.
const reconcileTimeout = 30 * time.Second

// The names of the faults that choose their targets.
const (
	refuseRequest    = "RefuseRequest"
	loseResponse     = "LoseResponse"
	killAfterWrite   = "KillAfterWrite"
	deleteAfterWrite = "DeleteAfterWrite"
	delayCache       = "DelayCache"
)

var rankings = map[string]objects.Ranking{
	refuseRequest: objects.ForFailure, loseResponse: objects.ForFailure, killAfterWrite: objects.ForKill,
	deleteAfterWrite: objects.ForDeletion,
}

// needs describes, for each fault, what a controller must have done for that fault to have a target. The texts appear in error messages.
var needs = map[string]string{
	refuseRequest: "changed an object", loseResponse: "changed an object", delayCache: "changed an object that it watches",
	killAfterWrite: "made several writes for an object of another client", deleteAfterWrite: "worked for several objects of another client",
}

// UntriedTargets returns the kinds of write, or the resources, that a fault could still try in this run, the most promising first.
func (g *group) UntriedTargets(fault string) (targets []string) {
	r := g.snapshot()
	history, since, hits := objects.HistoryOf(r), r.End-reconcileTimeout, g.Hits()
	if rank := rankings[fault]; rank != nil {
		// Rule out the writes that were a response to an earlier fault, since the controller will not make them again.
		undisturbed := func(h *objects.History, w *objects.Write) int {
			if slices.ContainsFunc(hits, func(hit Hit) bool { return hit.isInReconcileOf(w) && hit.At <= w.At }) {
				return -1
			}
			return rank(h, w)
		}
		for _, k := range history.Kinds(since, undisturbed, g.Seed) {
			targets = append(targets, k.String())
		}
	} else if fault == delayCache {
		watches := r.Kubernetes.ObjectWatches
		for _, other := range r.Others {
			watches = slices.Concat(watches, other.Kubernetes.ObjectWatches)
		}
		targets = history.Resources(since, watches)
	}
	return slices.DeleteFunc(targets, func(target string) bool {
		tries := slices.DeleteFunc(slices.Clone(hits), func(h Hit) bool { return h.Fault != fault || h.Target != target })
		return len(tries) > 1 || len(tries) == 1 && !tries[0].isWasted(history)
	})
}

// isWasted reports whether the user's workload has since deleted the parent that the fault affected, and with it any evidence of damage.
// The fault may then try the same target once more.
func (h Hit) isWasted(now *objects.History) bool {
	return h.reconcile > 0 && h.Fault != deleteAfterWrite && now.WasDeletedSince(h.parent)
}

// UntriedTarget returns the most promising target that the fault has not tried yet in this run, or a [runstate.SkipError] if there is none.
func UntriedTarget(p *managers.Process, fault string) (string, error) {
	replica, err := replicaOf(p)
	if err != nil {
		return "", err
	}
	g := replica.group
	if targets := g.UntriedTargets(fault); len(targets) > 0 {
		return targets[0], nil
	}
	if slices.ContainsFunc(g.Hits(), func(h Hit) bool { return h.Fault == fault }) {
		return "", runstate.SkipError(fault + " has nothing more to try")
	}
	why := fmt.Sprintf("the controller has not %s lately; see examples/kubernetes/README.md#work-for-the-controller", needs[fault])
	return "", runstate.SkipError(why)
}

// isSpent reports whether a fault should skip w, because an earlier fault has already affected the same parent. If no new parents of that
// resource have been created recently, a later reconcile of the same parent is acceptable.
func (g *group) isSpent(history *objects.History, w *objects.Write) bool {
	parent := w.Reconcile.Parent
	othersCome := slices.ContainsFunc(history.Objects, func(o *objects.Object) bool {
		return o != parent && o.Resource == parent.Resource && o.Foreign && o.At > g.Run.Elapsed()-reconcileTimeout/3
	})
	return slices.ContainsFunc(g.Hits(), func(h Hit) bool {
		return h.isInReconcileOf(w) || othersCome && h.reconcile > 0 && h.parent.UID == parent.UID
	})
}
