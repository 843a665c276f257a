package explore

import (
	"cmp"
	"slices"

	"github.com/stormwatch/stormwatch/internal/goroutine"
)

const watchFunction = "go.etcd.io/etcd/client/v3.(*watcher).Watch"

// findWatcher sets the caller of a request for a watch, if it has one. clientv3 sends the request from a goroutine that all users of the
// client share, while the caller waits in Watch.
func (r *Run) findWatcher(c *call) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.race == nil {
		return
	}

	sender := r.callers[goroutine.Label(callerLabel)]
	all := goroutine.InBubble(r.race.Bubble.ID)
	slices.SortFunc(all, func(a, b goroutine.Info) int { return cmp.Compare(a.ID, b.ID) })
	for _, g := range all {
		caller := r.callers[g.Label(callerLabel)]
		if caller == nil || !g.Calls(watchFunction) {
			continue
		}
		if caller.isDead() || slices.ContainsFunc(r.race.waiting, func(other *call) bool { return other.watcher == g.ID }) {
			continue
		}
		if c.caller == nil || caller == sender {
			site := goroutine.Site(g.Frames)
			c.caller = caller
			c.watcher = g.ID
			c.site = func() string { return site }
		}
	}
}
