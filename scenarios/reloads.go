package scenarios

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/internal/reload"
)

// reloads returns the scenarios that go through the kinds of reload.
func reloads() []harness.Scenario {
	clusters := []harness.Spec{
		{Name: "alpha", Members: 1},
		{Name: "beta", Members: 1, Auth: true},
		{Name: "gamma", Members: 1, Auth: true},
		{Name: "delta", Members: 1},
	}

	return []harness.Scenario{
		{
			Name:     "reload-pairs",
			Summary:  "Each reload keeps, adds or removes two clusters, or changes their endpoints or logins, in every combination.",
			Incident: "tiproxy #1104: a single reload adds, updates and removes clusters",
			Clusters: clusters,
			GoCode:   true,
			Body:     reloadPairs,
		},
		{
			Name:     "progress-dropped-after-reload",
			Summary:  "After a removal, a reload keeps one cluster, changes two and adds one. The idle timeout must then fire on each.",
			Incident: "tidb #69047 with tiproxy #1104: each watch that a reload opens needs its idle timeout too",
			Clusters: slices.Clone(clusters),
			GoCode:   true,
			Body:     progressDroppedAfterReload,
		},
		{
			Name:     "owner-reloaded",
			Summary:  "The owner's configuration is reloaded while a standby waits. Then the standby shuts down.",
			Incident: "tiproxy #1104 (review): an election kept the client that a reload had closed",
			Owners:   true,
			GoCode:   true,
			Body:     ownerReloaded,
		},
	}
}

func reloadPairs(w *harness.World) {
	// A client may be unable to revoke a lease with outdated settings, so the removal of a changed cluster is only judged at the end.
	// Therefore each side of a pair has one cluster that comes and goes, and one that changes. The other of the two is kept.
	transient := []*harness.Cluster{w.Cluster("alpha"), w.Cluster("delta")}
	permanent := []*harness.Cluster{w.Cluster("beta"), w.Cluster("gamma")}
	w.StartManager()
	w.Sleep(w.Bounds().Election()) // a removal is not checked right after an election

	for _, pair := range reload.Pairs() {
		plan := reloadPlan{}
		for side, kind := range pair {
			if kind == reload.Add || kind == reload.Remove {
				plan[transient[side]] = kind
			} else {
				plan[permanent[side]] = kind
			}
		}
		plan.apply(w)
	}
}

func progressDroppedAfterReload(w *harness.World) {
	beta, gamma, delta := w.Cluster("beta"), w.Cluster("gamma"), w.Cluster("delta")
	w.StartManager(harness.Without(delta))
	skipWithoutIdleTimeout(w)

	reloadPlan{delta: reload.Add}.apply(w)
	reloadPlan{delta: reload.Remove}.apply(w) // this must not stop a timer that the clusters share
	reloadPlan{beta: reload.ChangeEndpoints, gamma: reload.ChangeLogin, delta: reload.Add}.apply(w)
	requireIdleTimeouts(w)
}

func ownerReloaded(w *harness.World) {
	alpha, beta := w.Cluster("alpha"), w.Cluster("beta")
	w.StartManager()
	w.RequireOwner(alpha)
	w.RequireOwner(beta)
	w.StartRival()

	reloadWith := func(clusters ...*harness.Cluster) {
		w.Manage(clusters...)
		w.Sleep(w.Timing().LeaseTTL + w.Timing().Refresh) // a lease that is no longer renewed expires
		w.RequireOwner(alpha)
		w.RequireOwner(beta)
	}
	reloadWith(alpha)
	reloadWith(beta, alpha)
	w.Inject(fault.AddMember(alpha)) // unlike a new password, this leaves the standby's settings valid
	reloadWith(alpha, beta)

	w.CloseRival() // if it has taken over, the first manager must still be competing
	w.RequireOwner(alpha)
	w.RequireOwner(beta)
}

// reloadPlan is what one reload does to each cluster. Clusters without an entry are kept.
type reloadPlan map[*harness.Cluster]reload.Kind

// apply makes the old settings of the changed clusters useless, reloads the manager, and requires a fresh view of each cluster that it has.
func (p reloadPlan) apply(w *harness.World) {
	for _, c := range p.clusters(w, reload.ChangeEndpoints) {
		cut := w.Inject(fault.BlackholeManager(c, firstManager)) // or it could find the new endpoints in the member list
		replaceMembers(w, c)
		w.Sleep(w.Bounds().Election()) // the old leader is gone, and the reload should meet a healthy cluster
		cut.Heal()
	}
	for _, c := range p.clusters(w, reload.ChangeLogin) {
		w.Inject(fault.ChangePassword(c))
		_, heal := onAll(w, c, fault.Reset) // an open watch would keep working
		heal()
	}

	managed := slices.DeleteFunc(w.Clusters(), func(c *harness.Cluster) bool { return p[c] == reload.Remove })
	w.Manage(managed...)
	w.Sleep(w.Bounds().Election()) // a client may reload in the background

	for _, c := range managed {
		w.RequireFresh(c)
	}
}

// clusters returns the clusters of one kind, in the world's order.
func (p reloadPlan) clusters(w *harness.World, kind reload.Kind) []*harness.Cluster {
	return slices.DeleteFunc(w.Clusters(), func(c *harness.Cluster) bool { return p[c] != kind })
}
