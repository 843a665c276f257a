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

// clientv3 sends the requests for watches from a goroutine that all users of a stream share, the sender, while each waits in Watch.
const (
	WatchFunction  = "go.etcd.io/etcd/client/v3.(*watcher).Watch"
	senderFunction = "go.etcd.io/etcd/client/v3.(*watchGRPCStream).run"
)

// watchers is what a run knows about the calls of Watch.
type watchers struct {
	announced []*watcher            // on followed clients, until their request is sent; the oldest first
	served    map[uint64][]*watcher // by the ID of their sender; the oldest first
}

// watcher is a call of Watch.
type watcher struct {
	id     uint64  // of its goroutine
	caller *caller // nil if it has none
	site   func() string

	conn  *grpc.ClientConn // only if it was announced, like key and label
	label string
	key   string
	line  int // where it waits in Watch; only if it was found in a dump
}

// Follow makes a client announce each call of its Watch, which otherwise has to be found in a dump.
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

// takeAnnounced returns the watcher that has announced a request, or nil.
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

// findWatcher sets the caller of a request for a watch, if it has one.
func (r *Run) findWatcher(c *call) {
	sender := goroutine.Current()
	if !sender.Calls(senderFunction) { // the code uses gRPC itself
		c.caller = r.currentCaller()
		return
	}
	goroutine.Yield() // the previous watcher of the stream has its answer, but may still be in Watch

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

// searchWatcher returns the watcher of a request that was not announced. The sender calls it, and holds r.mu.
func (r *Run) searchWatcher(sender goroutine.Info) *watcher {
	if r.race == nil {
		return new(watcher)
	}

	// The first request is of the call that has started the sender, and passed on its label. A dump adds only the line.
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

	// A dump does not show the stream of a call. Its opener is the likeliest, unless others use it too: then they take turns.
	shared := slices.ContainsFunc(served, func(w *watcher) bool { return w.caller != opener })
	rank := map[*caller]int{opener: -1}
	if shared {
		for i, w := range served {
			rank[w.caller] = i + 1
		}
	}
	return slices.MinFunc(candidates, func(a, b *watcher) int {
		// A call that has handed over its request waits further down than one that has not.
		return cmp.Or(cmp.Compare(b.line, a.line), cmp.Compare(rank[a.caller], rank[b.caller]))
	})
}

// unservedWatchers returns the calls of Watch by live callers that have no waiting or announced request. The caller holds r.mu.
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
