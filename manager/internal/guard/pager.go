package guard

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// Page sizes, in keys. Pages grow because etcd counts all remaining keys for each one.
const (
	firstPage   = 1000
	largestPage = 16000
	maxGrowth   = 16
)

// keptPages is how long an interrupted snapshot keeps its pages, as a multiple of the request timeout. That is enough for the page size to
// shrink from the largest to one key, including the pauses between attempts.
const keptPages = 10

// pager reads one snapshot in pages that fit into a timeout. After a failure it continues where it was, through any member.
type pager struct {
	// history is the cluster history that the pages belong to. known is the highest revision seen in it when the read began.
	history *history
	known   int64
	// begun is when the read began, and advanced when its last page arrived.
	begun, advanced time.Time
	// all has the pages so far, and size is the size of the next.
	all  *pb.RangeResponse
	size int64
	// extra is added to the timeout once a single value has been too large for it.
	extra time.Duration
}

// restart drops the pages read so far, but keeps the page size.
func (p *pager) restart(h *history) {
	p.history, p.known = h, h.known().revision
	p.begun, p.advanced = time.Now(), time.Time{}
	p.all = &pb.RangeResponse{}
	p.size = cmp.Or(p.size, firstPage)
}

// read reads the remaining keys under a prefix, at the revision of the first page.
func (p *pager) read(ctx context.Context, c *memberClient, prefix string, timeout time.Duration) error {
	key, end := keysUnder(prefix)
	fastest := timeout

	for {
		if n := len(p.all.Kvs); n > 0 {
			key = []byte(string(p.all.Kvs[n-1].Key) + "\x00")
		}
		begun, received := time.Now(), c.connections.received.Load()
		request := &pb.RangeRequest{Key: key, RangeEnd: end, Limit: p.size, Revision: p.all.Header.GetRevision()}
		page, err := readPage(ctx, c.kv(), timeout+p.extra, request)
		switch {
		case errors.Is(err, context.DeadlineExceeded) && p.size == 1 && c.busySince(received):
			p.extra += time.Since(begun)
		case errors.Is(err, context.DeadlineExceeded):
			p.size = max(1, p.size/4)
		case IsAnswer(err):
			// Start over, for example because the revision of the first page has been compacted.
			p.restart(p.history)
		}
		if err != nil {
			return err
		}

		p.advanced = time.Now()
		p.all.Header = cmp.Or(p.all.Header, page.Header)
		p.all.Kvs = append(p.all.Kvs, page.Kvs...)
		if !page.More || len(page.Kvs) == 0 {
			return nil
		}
		newest := slices.MaxFunc(page.Kvs, func(a, b *mvccpb.KeyValue) int { return cmp.Compare(a.ModRevision, b.ModRevision) })
		// Record the page's newest write, so that a restore before the next page is noticed.
		p.history.record(p.all.Header.Revision, factOf(newest))

		// The time of the fastest page estimates the network's latency, which does not grow with the page size.
		took := time.Since(begun)
		fastest = min(fastest, took)
		switch {
		case 4*took < timeout:
			// Grow the page so that it takes about half of the timeout. This also reverses shrinking after timeouts that had another cause,
			// such as a hung member.
			growth := min(maxGrowth, timeout/2/max(took, 1))
			p.size = min(int64(growth)*p.size, largestPage)
		case took+2*(took-fastest) < timeout:
			p.size = min(2*p.size, largestPage)
		}
	}
}

func readPage(ctx context.Context, kv pb.KVClient, timeout time.Duration, request *pb.RangeRequest) (*pb.RangeResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	page, err := kv.Range(ctx, request)
	return page, requestError(ctx, err)
}
