package chaos

import (
	"cmp"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/explore"
	"github.com/stormwatch/stormwatch/internal/goroutine"
)

// maxLookups is for how many of a run's watches its line is looked up even if their keys have one already.
const maxLookups = 8

// watchSite returns the line that has asked for a watch. clientv3 sends the request from a goroutine of its own, so only the stacks of
// others show that line. A watch that resumes has no caller. It gets the last line that has watched its keys, as does any watch once
// lookups are dear.
func (r *Run) watchSite(m *message) string {
	stored, _ := r.shared.watchSites.Load(m.key)
	last, isKnown := stored.(string)
	lookups := int(r.lookups.Add(1))
	isCheap := lookups <= maxLookups && !goroutine.Crowded()
	isNeeded := !isKnown && lookups <= maxLookups*maxLookups
	if !isCheap && !isNeeded {
		return last
	}

	goroutine.Yield() // the previous caller has its answer, but may still be in Watch
	if isKnown && goroutine.IsOnlyCalledFrom(explore.WatchFunction, last) {
		return last
	}

	site := findWatchSite()
	if site == "" {
		return last
	}
	r.shared.watchSites.Store(m.key, site)
	return site
}

// findWatchSite is called by clientv3's sender. It returns the lines of the calls of Watch that may have made the current request.
func findWatchSite() string {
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
