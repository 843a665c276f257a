package chaos

import (
	"cmp"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/explore"
	"github.com/stormwatch/stormwatch/internal/goroutine"
)

// maxDumps is for how many of a run's watches its line is looked up even if their keys have one already.
const maxDumps = 8

// watchSite returns the line that has asked for a watch. clientv3 sends the request from a goroutine of its own, so only a dump shows that
// line. A watch that resumes has no caller. It gets the last line that has watched its keys, as does any watch once dumps are dear.
func (r *Run) watchSite(m *message) string {
	known, isKnown := r.shared.watchSites.Load(m.key)
	dumps := int(r.dumps.Add(1))
	isCheap := dumps <= maxDumps && !goroutine.Crowded()
	if isCheap || !isKnown && dumps <= maxDumps*maxDumps {
		if site := findWatchSite(); site != "" {
			r.shared.watchSites.Store(m.key, site)
			return site
		}
	}
	site, _ := known.(string)
	return site
}

// findWatchSite is called by clientv3's sender. It returns the lines of the calls of Watch that may have made the current request.
func findWatchSite() string {
	goroutine.Yield() // the previous caller has its answer, but may still be in Watch
	sender := goroutine.Current()
	var all []string
	var opener string
	for _, g := range goroutine.InBubble(sender.Bubble) {
		if !g.Calls(explore.WatchFunction) {
			continue
		}
		all = append(all, goroutine.Site(g.Frames))
		if g.ID == sender.Parent {
			opener = goroutine.Site(g.Frames)
		}
	}
	slices.Sort(all)
	return cmp.Or(opener, strings.Join(slices.Compact(all), " or "))
}
