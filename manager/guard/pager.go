package guard

import (
	"cmp"
	"context"
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// Page sizes, in keys. Pages grow because etcd counts all remaining keys for each one.
const (
	firstPage   = 1000
	largestPage = 16000
)

// pager reads a snapshot in pages that fit into a timeout. It remembers their size until a read succeeds. The zero value is ready to use.
type pager struct {
	// size is the size of the next page.
	size int64
}

// read returns all keys under a prefix at the revision of the first page, or an error, as when that revision is compacted meanwhile.
func (p *pager) read(ctx context.Context, client *clientv3.Client, prefix string, timeout time.Duration) (*pb.RangeResponse, error) {
	p.size = cmp.Or(p.size, firstPage)
	key, end := keysUnder(prefix)
	all := &pb.RangeResponse{}
	fastest := timeout

	for {
		begun := time.Now()
		request := &pb.RangeRequest{Key: key, RangeEnd: end, Limit: p.size, Revision: all.Header.GetRevision()}
		page, err := readPage(ctx, client, timeout, request)
		if errors.Is(err, context.DeadlineExceeded) {
			p.size = max(1, p.size/4)
			// The pages so far are given up only if the member cannot even deliver a single key.
			if all.Header != nil {
				request.Limit = 1
				page, err = readPage(ctx, client, timeout, request)
			}
		}
		if err != nil {
			return nil, err
		}

		all.Header = cmp.Or(all.Header, page.Header)
		all.Kvs = append(all.Kvs, page.Kvs...)
		if !page.More || len(page.Kvs) == 0 {
			*p = pager{}
			return all, nil
		}
		key = []byte(string(page.Kvs[len(page.Kvs)-1].Key) + "\x00")

		// The fastest page stands for the latency, which does not grow with the size.
		took := time.Since(begun)
		fastest = min(fastest, took)
		if took+2*(took-fastest) < timeout {
			p.size = min(2*p.size, largestPage)
		}
	}
}

func readPage(ctx context.Context, client *clientv3.Client, timeout time.Duration, request *pb.RangeRequest) (*pb.RangeResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	page, err := pb.NewKVClient(client.ActiveConnection()).Range(ctx, request)
	if deadline, _ := ctx.Deadline(); err != nil && !time.Now().Before(deadline) {
		return nil, context.DeadlineExceeded // the server may notice before the context does
	}
	return page, clientv3.ContextError(ctx, err)
}
