package wire

import (
	"context"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/internal/goroutine"
)

// maxLookups limits how often the stacks of all goroutines are searched between two changes of the faults, and maxWatchSites how many
// watches are remembered. A watch beyond either limit has no line.
const maxLookups, maxWatchSites = 32, 256

// watchSites remembers which lines of the client's code have called Watch.
type watchSites struct {
	known          []watchSite
	phase, lookups int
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
	phase := w.phase()
	w.mu.Lock()
	defer w.mu.Unlock()
	sites := &w.watchSites
	if sites.phase != phase {
		sites.phase, sites.lookups = phase, 0
	}

	keys := delivery.Range{Key: string(create.GetKey()), End: string(create.GetRangeEnd())}
	sites.known = slices.DeleteFunc(sites.known, func(s watchSite) bool { return s.ctx.Err() != nil })
	i := slices.IndexFunc(sites.known, func(s watchSite) bool { return s.keys == keys && s.ctx.Done() == ctx.Done() })
	if i < 0 && len(sites.known) >= maxWatchSites {
		return ""
	}

	candidates := []string{""}
	if sites.lookups++; sites.lookups <= maxLookups {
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
