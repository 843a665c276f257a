// Package manager keeps watches and one registration (a set of keys under a lease) on several etcd clusters at once, so that a fault in one
// cluster never affects the views of the others. It is the reference client, which shows that the scenarios can be passed. It has never run
// in production. README.md in this folder has its cost and its limits.
// Begin reading at [Manager.Apply] and [View].
//
// A [Manager] owns one runtime per cluster, which holds that cluster's connections and watches. Clusters share nothing but the process:
//
//	Apply, Follow ──> Manager ──> runtime "alpha" ──┬── guard.Client   connections, members, quarantine
//	View, OnChange <─ (View)      runtime "beta"    ├── guard.Watch    one for each of Config.Prefixes
//	Cluster        ── (handle) ─> ...               ├── registration   Registration.Keys under a lease
//	                                                └── network        name servers, TLS files, the shared HTTP client
//
// To use it, apply the set of clusters whenever it changes, and read the views:
//
//	m, err := manager.New(manager.Config{Prefixes: []string{"/services/"}, Logger: log})
//	defer m.Close()
//	err = m.Apply(ctx, []manager.Target{{Cluster: "alpha", Endpoints: []string{"etcd-0.alpha:2379"}}})
//	view, ok := m.View("alpha")          // keys and values of each prefix, revision, health
//	alpha, err := m.Cluster("alpha")     // a handle: dialing, HTTP, etcd reads
//
// Clusters may also come from a channel ([Manager.Follow]). An unreachable cluster is not an error; the manager keeps trying. A cluster
// whose target changed is served by its old runtime until the new one has caught up. There is no primary cluster: each call names its
// cluster, and its result is defined for zero, one or many clusters.
//
// The manager has no built-in keys: the prefixes that it watches and the keys that it registers are configuration. Package manager/tidb
// derives TiDB's topology and checkpoints from the views, and has TiProxy's registration and metrics queries.
// The internal package guard has the watches, each of which uses two members and notices a stale one.
//
// Name servers, TLS files and the shared HTTP client are in this package rather than manager/tidb, since they are needed to reach a
// cluster: they belong to its [Target], changing them changes the target, etcd's connections use them too, and they end with the cluster's
// runtime.
//
// The manager waits only on channels, timers and contexts, and holds no lock while it waits. So it also runs in virtual
// time, in a testing/synctest bubble.
package manager
