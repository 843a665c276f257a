package controller

import (
	"context"
	"slices"
	"sync"

	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/client/subprocess"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/objects"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
)

// Settle lets the controller work off its backlog before the user's check, and afterwards provokes the objects that look stuck. That may
// repair them, so it must not come earlier.
func (r *replica) Settle(steps func(managers.DrainFunc)) {
	g := r.group
	defer g.history.Close() // the writes during the replicas' shutdown are not part of the scenario

	hits := g.summarizeHits()
	r.program.Recorder.Hits(hits)
	steps(g.drain)

	hits.CheckOutput = g.CheckFailure
	g.provokeStuck()
}

// drain stops the user's workload, calls wait so that the controller can empty its queue, and then records the final objects. It lists them
// through the first API server that answers.
func (g *group) drain(wait func()) {
	for _, r := range g.replicas() {
		r.program.Server.EndWork()
	}
	wait()

	for _, r := range g.replicas() {
		err := r.program.ListObjects()
		if err == nil {
			return
		}
		g.Run.Note("the API server of replica %d did not list the objects: %v", r.program.Number, err)
	}
}

// ExtendCheck keeps retrying a failed --check while the controller may still be working through its queue. If the controller is still busy
// after [objects.DrainTimeout], the check counts as unfinished, so that the run is not judged.
func (r *replica) ExtendCheck(
	result subprocess.CheckResult, await managers.AwaitCheckFunc,
) (_ subprocess.CheckResult, skip runstate.SkipError) {
	g := r.group
	limit := g.Run.Elapsed() + objects.DrainTimeout
	for result.Failure != "" && !result.Broken {
		rec := g.snapshot()
		healed, _ := managers.CatchUpPeriod(rec)
		until := max(objects.LastProgress(rec)+objects.IdleTime, healed+objects.RetryTime)
		if until <= rec.End {
			break
		}
		if limit <= rec.End {
			const why = "the controller was still working off its backlog, so give it less work; the last attempt failed: "
			result.Failure = why + result.Failure
			result.Unfinished = true
			break
		}

		result, skip = await(min(until, limit))
		if skip != "" {
			break
		}
	}

	return result, skip
}

// provokeStuck annotates the objects that look stuck, to make the controller reconcile them again. It then deletes a few comparable
// objects, to see whether their finalizers are removed without an annotation.
func (g *group) provokeStuck() {
	g.provoke(audit.Annotated, objects.Of(g.snapshot()).Stuck())
	g.provoke(audit.Deleted, objects.Of(g.snapshot()).Controls())
}

// provoke annotates or deletes the objects that writes name; did is [audit.Annotated] or [audit.Deleted]. It waits for the controller to
// respond, and records the resulting state of each object.
func (g *group) provoke(did string, writes []audit.Write) {
	running := g.replicas()
	if len(writes) == 0 || len(running) == 0 {
		return
	}
	// Prefer the leader. An API server's proxy learns the path of a resource only from its own replica's requests, and a standby may have
	// sent none.
	leader := slices.IndexFunc(running, func(r *replica) bool { return len(r.program.Leases()) > 0 })
	replica := running[max(leader, 0)]
	ctx, cancel := context.WithTimeout(g.Run.Context, objects.ResponseTime+10*g.Run.Timing().RequestTimeout)
	defer cancel()
	var all sync.WaitGroup
	defer all.Wait()
	for _, d := range writes {
		all.Go(func() {
			sent := g.Run.Elapsed()
			d, err := replica.program.Server.Provoke(ctx, audit.Write{
				Cluster: d.Cluster, Did: did, Foreign: true, Resource: d.Resource, Name: d.Name, Object: d.Object, UID: d.UID,
			}, objects.ResponseTime)
			if err != nil {
				g.Run.Note("%s could not be %s: %v", d.Object, did, err)
				return
			}
			d.At, d.Done = sent, g.Run.Elapsed()
			replica.program.Recorder.ControllerWrite(d)
			g.Run.Note("Stormwatch has %s %s to see how the controller responds", did, d.Object)
		})
	}
}
