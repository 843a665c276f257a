package explore

import (
	"cmp"
	"context"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/internal/goroutine"
)

// clientv3 does not send a watch request from the goroutine that calls Watch. That goroutine blocks in WatchFunction, while a goroutine
// that the whole stream shares, the sender, sends the request from senderFunction. This file finds the caller behind such a request.
const (
	WatchFunction  = "go.etcd.io/etcd/client/v3.(*watcher).Watch"
	senderFunction = "go.etcd.io/etcd/client/v3.(*watchGRPCStream).run"
)

// watchers is what a run knows about the calls of Watch.
type watchers struct {
	announced []*watcher            // calls through a followedWatcher, until their request is sent; oldest first
	served    map[uint64][]*watcher // calls whose request was sent, by the sender's goroutine ID; oldest first
}

// watcher is a call of Watch.
type watcher struct {
	id     uint64  // the ID of the goroutine that called Watch
	caller *caller // nil if that goroutine belongs to no caller
	site   func() string

	conn  *grpc.ClientConn // conn, label and key are set only by a followedWatcher
	label string
	key   string
	line  int // the line in Watch at which it is blocked; set only from a goroutine dump
}

// Follow wraps a client's Watcher so that each call of Watch announces itself to the run. Otherwise the run has to search a goroutine dump
// for the caller of a watch.
func (r *Run) Follow(client *clientv3.Client) {
	client.Watcher = followedWatcher{Watcher: client.Watcher, run: r, conn: client.ActiveConnection()}
}

type followedWatcher struct {
	clientv3.Watcher
	run  *Run
	conn *grpc.ClientConn
}

func (f followedWatcher) Watch(ctx context.Context, key string, options ...clientv3.OpOption) clientv3.WatchChan {
	w := &watcher{id: goroutine.Current().ID, caller: f.run.currentCaller(), site: goroutine.CallSite(), conn: f.conn}
	w.key = string(clientv3.OpWatch(key, options...).KeyBytes())
	w.label = goroutine.Label(callerLabel)

	all := &f.run.watchers
	f.run.locked(func() { all.announced = append(all.announced, w) })
	defer f.run.locked(func() { all.withdraw(w) })
	return f.Watcher.Watch(ctx, key, options...)
}

func (all *watchers) withdraw(w *watcher) {
	all.announced = slices.DeleteFunc(all.announced, func(other *watcher) bool { return other == w })
}

// takeAnnounced removes and returns the oldest announced call of Watch with the same connection and key as c, or nil if there is none.
func (all *watchers) takeAnnounced(c *call) *watcher {
	key := string(c.request.(*pb.WatchCreateRequest).GetKey())
	for _, w := range all.announced {
		if w.conn == c.conn && w.key == key {
			all.withdraw(w)
			return w
		}
	}
	return nil
}

// findWatcher determines which caller, if any, has requested the watch that c creates, and stores it in c.
func (r *Run) findWatcher(c *call) {
	sender := goroutine.Current()
	if !sender.Calls(senderFunction) { // the code under test uses the gRPC stream directly
		c.caller = r.currentCaller()
		return
	}
	// Let the stream's previous call of Watch return. It has its response, but a goroutine dump could still show it as waiting.
	goroutine.Yield()

	r.mu.Lock()
	defer r.mu.Unlock()
	w := r.watchers.takeAnnounced(c)
	if w == nil {
		w = r.searchWatcher(sender)
	}
	if r.watchers.served == nil {
		r.watchers.served = map[uint64][]*watcher{}
	}
	r.watchers.served[sender.ID] = append(r.watchers.served[sender.ID], w)

	if w.caller != nil {
		c.caller = w.caller
		c.watcher = w.id
		c.site = w.site
	}
	r.noteUnorderedWatch(c, w)
}

// searchWatcher finds the call of Watch behind a request that was not announced. It runs in the sender's goroutine. r.mu must be held.
func (r *Run) searchWatcher(sender goroutine.Info) *watcher {
	if r.race == nil {
		return new(watcher)
	}

	// A stream's first request comes from the call of Watch that started the sender, and the sender has inherited that caller's label. A
	// goroutine dump is needed only to find the source line.
	opener := r.callers[goroutine.Label(callerLabel)]
	served := r.watchers.served[sender.ID]
	if len(served) == 0 {
		if opener != nil && !goroutine.Crowded() {
			for _, w := range r.unservedWatchers() {
				if w.id == sender.Parent {
					return w
				}
			}
		}
		return &watcher{id: sender.Parent, caller: opener, site: func() string { return "(repeat this run to see the line)" }}
	}

	candidates := r.unservedWatchers()
	if len(candidates) == 0 {
		return new(watcher)
	}

	// A goroutine dump does not show which stream a call of Watch uses, so guess. Prefer the caller that opened the stream. If several
	// callers have used the stream, prefer the one that was served longest ago.
	shared := slices.ContainsFunc(served, func(w *watcher) bool { return w.caller != opener })
	rank := map[*caller]int{opener: -1}
	if shared {
		for i, w := range served {
			rank[w.caller] = i + 1
		}
	}
	return slices.MinFunc(candidates, func(a, b *watcher) int {
		// A call that has already passed its request to the sender is blocked at a later line of Watch, so it comes first.
		return cmp.Or(cmp.Compare(b.line, a.line), cmp.Compare(rank[a.caller], rank[b.caller]))
	})
}

// unservedWatchers searches a goroutine dump for calls of Watch by live callers. It leaves out the calls that were announced, or whose
// request is already waiting for its step. r.mu must be held.
func (r *Run) unservedWatchers() (found []*watcher) {
	served := map[uint64]bool{}
	for _, c := range r.race.waiting {
		served[c.watcher] = true
	}
	for _, w := range r.watchers.announced {
		served[w.id] = true
	}

	for _, g := range goroutine.InBubble(r.race.Bubble.ID) {
		caller := r.callers[g.Label(callerLabel)]
		if caller == nil || caller.isDead() {
			continue
		}
		if line := g.LineIn(WatchFunction); line > 0 && !served[g.ID] {
			site := goroutine.Site(g.Frames)
			found = append(found, &watcher{id: g.ID, caller: caller, site: func() string { return site }, line: line})
		}
	}
	slices.SortFunc(found, func(a, b *watcher) int { return cmp.Compare(a.id, b.id) })
	return found
}
