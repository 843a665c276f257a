package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/apiserver"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/objects"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// DeleteParent deletes the oldest parent object that is safe to delete; see [objects.History.Oldest]. p is any replica of the controller.
func DeleteParent(ctx context.Context, p *managers.Process) error {
	const fault = "DeleteParent"
	replica, err := replicaOf(p)
	if err != nil {
		return err
	}
	g := replica.group
	r := g.snapshot()
	parent := objects.HistoryOf(r).Oldest()
	if parent == nil {
		return g.addMiss(fault, "", "the controller has not worked for several objects that another client created one after the other")
	}
	if err := g.deleteParent(ctx, parent); err != nil {
		return g.addMiss(fault, "", "%v", err)
	}
	hit := audit.Hit{Fault: fault, At: r.End, Parents: []string{parent.UID}}
	hit.Event, hit.Steps = parent.Object+" was deleted", "0s DeleteParent(alpha)"
	if slices.ContainsFunc(r.FaultsAt(r.End), func(f record.Fault) bool { return f.Name == "KillManager" }) && g.Started() == 1 {
		hit.Event, hit.Steps = hit.Event+" while no replica ran", "0s for 3s KillManager(1); 2s DeleteParent(alpha)"
	}
	g.addHit(Hit{Hit: hit})
	return nil
}

// deleteParent deletes a parent through the first API server that accepts the request. Its descendants are deleted in the background once
// it is gone.
func (g *group) deleteParent(ctx context.Context, parent *objects.Object) (err error) {
	for _, r := range g.replicas() {
		server := r.program.Server
		request, cancel := context.WithTimeout(ctx, 2*g.Run.Timing().RequestTimeout)
		err = server.Delete(request, parent.Write)
		if cancel(); err == nil {
			g.Run.Go(func(ctx context.Context) { g.collectGarbage(ctx, server, parent) })
			return nil
		}
	}
	return fmt.Errorf("delete %s: %w", parent.Object, err)
}

// collectGarbage deletes the descendants of a deleted parent until ctx ends, as Kubernetes' garbage collector would. Otherwise their names
// would conflict with the children of a new parent of the same name.
func (g *group) collectGarbage(ctx context.Context, server *apiserver.Server, parent *objects.Object) {
	deleted := map[string]audit.Write{parent.UID: parent.Write}
	runstate.Poll(ctx, g.Run.Timing().Election/2, func() {
		for _, o := range objects.HistoryOf(g.snapshot()).Objects {
			owner, isOrphan := deleted[o.Owner]
			if _, done := deleted[o.UID]; done || o.UID == "" || !isOrphan {
				continue
			}
			if !server.IsGone(ctx, owner) { // a finalizer still blocks the owner's deletion
				continue
			}
			if err := server.Delete(ctx, o.Write); err == nil || errors.Is(err, apiserver.ErrGone) {
				deleted[o.UID] = o.Write
			}
		}
	})
}

// DelayCache delays the watch events of a resource on their way to a controller. It blocks until the first event has been delayed.
func DelayCache(
	ctx context.Context, p *managers.Process, resource string, delay time.Duration,
) (undo func(context.Context) error, err error) {
	replica, err := replicaOf(p)
	if err != nil {
		return nil, err
	}
	g := replica.group
	from := g.Run.Elapsed()
	hit, remove := replica.program.Server.Proxy.DelayWatches(resource, delay)
	select {
	case <-hit:
	case <-ctx.Done():
		remove()
		return nil, ctx.Err()
	case <-time.After(reconcileTimeout):
		remove()
		return nil, g.addMiss(delayCache, resource, "within %v, no watch of replica %d got an event of %s", reconcileTimeout,
			replica.program.Number, resource)
	}
	return func(context.Context) error {
		remove()
		length := (g.Run.Elapsed() - from).Truncate(time.Second) + time.Second
		// Wait until the last delayed events have arrived. Sleep only fails if the run is over, and then they do not matter.
		_ = g.Run.Sleep(delay)
		history := objects.HistoryOf(g.snapshot())
		hit := audit.Hit{
			Fault: delayCache, Target: resource, At: from,
			Event: fmt.Sprintf("the watch events of %s came %v late", history.KindName(resource), delay),
			Steps: fmt.Sprintf("0s for %v DelayCache(1, %s, %v)", length, resource, delay),
		}
		for _, w := range history.Writes {
			if w.At >= from && w.Reconcile != nil && !slices.Contains(hit.Parents, w.Reconcile.Parent.UID) {
				hit.Parents = append(hit.Parents, w.Reconcile.Parent.UID)
			}
		}
		g.addHit(Hit{Hit: hit})
		return nil
	}, nil
}
