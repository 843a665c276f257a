package trials

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/inject/rpc"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
	"github.com/stormwatch/stormwatch/harness/record"
)

// settling is how long after the client is ready a request still counts as part of its startup.
const settling = 2 * time.Second

// sitesOf returns the kinds of request that the managers made in a healthy run, as targets for faults. ready is when the managers had
// finished starting.
func sitesOf(g *managers.Group, ready time.Duration) (sites []trial.Site) {
	for _, c := range g.Clusters {
		all, watches, updated := cluster.Requests(c).Stats(), cluster.Requests(c).Watches(), updatedKeys(g, c)
		for _, s := range all {
			keys := slices.DeleteFunc(slices.Clone(updated), func(key string) bool { return !s.Keys.Has(key) })
			site := trial.Site{Cluster: c.Name(), Manager: s.Manager, Kind: s.Kind, Startup: true, Followed: len(keys) > 0}
			site.Leased = s.Leased
			site.BeforeWatch = s.Class() == request.Read && slices.ContainsFunc(all, func(w rpc.Stats) bool {
				return w.Manager == s.Manager && w.Class() == request.Watch && s.First <= w.First && slices.ContainsFunc(keys, w.Keys.Has)
			})
			repeats := s.Last > max(ready+settling, s.First)
			if !repeats || s.First <= ready {
				sites = append(sites, site)
			}
			isOpen := func(w *rpc.Watch) bool { return w.Manager == s.Manager && w.Request().Kind == s.Kind }
			if site.Startup = false; repeats || slices.ContainsFunc(watches, isOpen) {
				sites = append(sites, site)
			}
		}
	}
	return sites
}

// updatedKeys returns the keys in a cluster that the workload has written, and that a manager watches or polls.
func updatedKeys(g *managers.Group, c *cluster.Cluster) (keys []string) {
	followed := g.Followed(c)
	g.Run.Recorder.Look(func(r *record.Record) {
		for _, commit := range r.Commits {
			if commit.Cluster == c.Name() && commit.Key != "" && delivery.Contains(followed, commit.Key) {
				keys = append(keys, commit.Key)
			}
		}
	})
	slices.Sort(keys)
	return slices.Compact(keys)
}
