package scenarios

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
)

// reloads returns the scenarios that combine the kinds of reload: adding or removing a cluster, and changing its endpoints or its login.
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
	// A client may be unable to revoke a lease with outdated settings, so the removal of a cluster whose settings have changed could only
	// be judged at the end of the run. To avoid that, each half of a pair of changes has two clusters: a transient one that is added and
	// removed, and a permanent one whose settings change. A reload touches one of the two, and keeps the other.
	transient := []*harness.Cluster{w.Cluster("alpha"), w.Cluster("delta")}
	permanent := []*harness.Cluster{w.Cluster("beta"), w.Cluster("gamma")}
	w.StartManager()
	// Wait until the first election is long past, because the leak check for a removed cluster is postponed right after an election.
	w.Sleep(w.Bounds().Election())

	for _, pair := range record.ReloadPairs() {
		plan := reloadPlan{}
		for side, kind := range pair {
			if kind == record.ReloadAdds || kind == record.ReloadRemoves {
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

	reloadPlan{delta: record.ReloadAdds}.apply(w)
	// If the clusters share an idle timer, removing one of them must not stop it.
	reloadPlan{delta: record.ReloadRemoves}.apply(w)
	reloadPlan{beta: record.ReloadChangesEndpoints, gamma: record.ReloadChangesLogin, delta: record.ReloadAdds}.apply(w)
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
		w.Sleep(w.Timing().LeaseTTL + w.Timing().Refresh) // long enough for a lease that is not renewed to expire
		w.RequireOwner(alpha)
		w.RequireOwner(beta)
	}
	reloadWith(alpha)
	reloadWith(beta, alpha)
	// Change the endpoints rather than the password. The standby is not reloaded, and its old settings must keep working.
	w.Inject(fault.AddMember(alpha))
	reloadWith(alpha, beta)

	// If the rival has taken over, the first manager must still be competing for the locks, and get them back now.
	w.CloseRival()
	w.RequireOwner(alpha)
	w.RequireOwner(beta)
}

// reloadPlan is what one reload does to each cluster. Clusters without an entry are kept.
type reloadPlan map[*harness.Cluster]record.ReloadKind

// apply changes the endpoints or passwords of the clusters in the plan, so that their old settings stop working. Then it reloads the
// manager, and requires a fresh view of each managed cluster.
func (p reloadPlan) apply(w *harness.World) {
	for _, c := range p.clusters(w, record.ReloadChangesEndpoints) {
		// Cut the manager off, or it could find the new endpoints in the member list without the reload.
		cut := w.Inject(fault.BlackholeManager(c, firstManager))
		replaceMembers(w, c)
		w.Sleep(w.Bounds().Election()) // lets the new members elect a leader before the reload
		cut.Heal()
	}
	for _, c := range p.clusters(w, record.ReloadChangesLogin) {
		w.Inject(fault.ChangePassword(c))
		// Reset the connections, because an open watch would keep working with the old password.
		_, heal := onAll(w, c, fault.Reset)
		heal()
	}

	managed := slices.DeleteFunc(w.Clusters(), func(c *harness.Cluster) bool { return p[c] == record.ReloadRemoves })
	w.Manage(managed...)
	w.Sleep(w.Bounds().Election()) // a client may reload in the background

	for _, c := range managed {
		w.RequireFresh(c)
	}
}

// clusters returns the clusters that get the given kind of change, in the scenario's order.
func (p reloadPlan) clusters(w *harness.World, kind record.ReloadKind) []*harness.Cluster {
	return slices.DeleteFunc(w.Clusters(), func(c *harness.Cluster) bool { return p[c] != kind })
}
