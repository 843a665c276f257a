package chaos

import (
	"cmp"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/extensions/gotests/explore"
	"github.com/stormwatch/stormwatch/harness/replay"
	"github.com/stormwatch/stormwatch/internal/goroutine"
)

// maxLookups is for how many of a run's watches its line is looked up even if their keys have one already.
const maxLookups = 8

// watchSite returns the line that has asked for a watch. clientv3 sends the request from a goroutine of its own, so only the stacks of
// others show that line. A watch that resumes has no caller. It gets the last line that has watched its keys, as does any watch once
// lookups are dear.
//
// The yield changes the order of goroutines, so it must not depend on earlier runs. Their lines save lookups only in a plain build, whose
// runs do not repeat anyway.
func (r *Run) watchSite(m *message) string {
	last := r.lastSite(func(what string) bool { return what == m.event.what })
	lookups := r.lookups.Add(1)
	isNeeded := last == "" && lookups <= maxLookups*maxLookups
	if lookups > maxLookups && !isNeeded {
		return last
	}

	goroutine.Yield() // the previous caller has its answer, but may still be in Watch
	if stored, ok := r.shared.watchSites.Load(m.key); ok && !replay.Built() && goroutine.Crowded() {
		return cmp.Or(last, stored.(string))
	}

	site := cmp.Or(last, r.lastSite(func(what string) bool { return strings.HasPrefix(what, m.method) }))
	if site == "" || !goroutine.IsOnlyCalledFrom(explore.WatchFunction, site) {
		site = cmp.Or(findWatchSite(), site)
	}
	if site != "" {
		r.shared.watchSites.Store(m.key, site)
	}
	return site
}

// lastSite returns the line of the last event that matches, or "".
func (r *Run) lastSite(matches func(what string) bool) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range slices.Backward(r.events) {
		if matches(e.what) {
			return e.site
		}
	}
	return ""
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
