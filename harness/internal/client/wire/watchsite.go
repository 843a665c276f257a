package wire

import (
	"context"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/internal/goroutine"
)

// A watch that exceeds one of these limits has no line.
const (
	// Searching the stacks of all goroutines is costly, so a client gets firstLookups, and one more for each lookupInterval of the run.
	firstLookups   = 32
	lookupInterval = time.Second
	// maxWatchSites is how many watches are remembered.
	maxWatchSites = 256
)

// watchSites remembers which lines of the client's code have called Watch.
type watchSites struct {
	known   []watchSite
	lookups int
}

type watchSite struct {
	ctx  context.Context // of the stream; clientv3 keeps it when it reconnects
	keys delivery.Range
	line string
}

// watchSite returns the line that has called Watch for a request on the stream with the context ctx, or "" if that is not certain.
//
// clientv3 sends the request from a goroutine of its own. Either the request resumes an earlier watch of the same keys, or its caller is
// waiting in Watch right now. So the line is certain if all these candidates have the same one.
func (w *Wire) watchSite(ctx context.Context, create *pb.WatchCreateRequest) string {
	allowed := firstLookups + int(w.Recorder.Now()/lookupInterval)
	w.mu.Lock()
	defer w.mu.Unlock()
	sites := &w.watchSites

	keys := delivery.Range{Key: string(create.GetKey()), End: string(create.GetRangeEnd())}
	sites.known = slices.DeleteFunc(sites.known, func(s watchSite) bool { return s.ctx.Err() != nil })
	i := slices.IndexFunc(sites.known, func(s watchSite) bool { return s.keys == keys && s.ctx.Done() == ctx.Done() })
	if i < 0 && len(sites.known) >= maxWatchSites {
		return ""
	}

	candidates := []string{""}
	if sites.lookups < allowed {
		sites.lookups++
		candidates = goroutine.LinesCalling("go.etcd.io/etcd/client/v3.(*watcher).Watch")
	}
	if i >= 0 {
		candidates = append(candidates, sites.known[i].line)
		sites.known = slices.Delete(sites.known, i, i+1)
	}
	line := ""
	if len(slices.Compact(candidates)) == 1 {
		line = candidates[0]
	}
	sites.known = append(sites.known, watchSite{ctx, keys, line})
	return line
}
