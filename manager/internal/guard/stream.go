package guard

import (
	"bytes"
	"context"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// stream is one watch on one gRPC stream.
//
// It does not use clientv3.Watcher, for three reasons. First, Watcher hides that a stream broke and resumes by itself, on an
// endpoint that it chooses. Second, after a progress response it resumes from the revision of that response at once; if the
// response overtook events, it skips them for good. Third, it finds the stream for a progress request by the
// metadata of the request's context, so a request may go to a stream without a watch. stream need not handle auth tokens:
// they are credentials of the connection.
type stream struct {
	responses chan *pb.WatchResponse
	// progress fires when the next progress request is due. Each request resets it to the interval.
	progress *time.Timer
	// progressDue gets a signal if a progress request is due at once.
	progressDue chan struct{}
	// ended receives the one error that ended the stream.
	ended chan error
	tasks sync.WaitGroup
}

// openStream starts a watch, which lasts until ctx ends, and requests progress at the given interval if the server supports it; see
// supportsProgress. Both happen in goroutines, since opening a stream waits for the connection, and sending waits if the member does not
// read.
func openStream(ctx context.Context, client *clientv3.Client, create *pb.WatchCreateRequest, interval time.Duration) *stream {
	s := &stream{
		responses: make(chan *pb.WatchResponse), ended: make(chan error, 1),
		progress: time.NewTimer(interval), progressDue: make(chan struct{}, 1),
	}
	s.tasks.Go(func() { s.ended <- s.run(ctx, client, create, interval) })
	return s
}

func (s *stream) run(ctx context.Context, client *clientv3.Client, create *pb.WatchCreateRequest, interval time.Duration) error {
	rpc, err := pb.NewWatchClient(client.ActiveConnection()).Watch(clientv3.WithRequireLeader(ctx))
	if err != nil {
		return err
	}
	// A failed Send is ignored: Recv reports why the stream broke.
	_ = rpc.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})

	for first := true; ; first = false {
		response, err := rpc.Recv()
		if err != nil {
			return err
		}
		switch {
		case !response.Created:
		case first && !response.Canceled:
			// Request a second watch on an empty range, whose rejection shows whether the server is a proxy; see supportsProgress. The key
			// is inside the watched range, so that the user has permission for it.
			none := append(bytes.Clone(create.Key), 0)
			empty := &pb.WatchCreateRequest{Key: none, RangeEnd: none}
			_ = rpc.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: empty}})
		case !first && supportsProgress(response):
			s.tasks.Go(func() { s.requestProgress(ctx, rpc, interval) })
		}
		select {
		case s.responses <- response:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// supportsProgress reports whether the server is a member rather than etcd's gRPC proxy, which ignores progress requests and up to 3.4.18
// crashes on them. Both reject a watch on an empty range immediately, but only a member identifies itself in the response.
func supportsProgress(refusal *pb.WatchResponse) bool { return refusal.Header.GetClusterId() != 0 }

// requestProgressAfter schedules the next progress request. It sets no timer that is due at once, because in a testing/synctest bubble two
// such timers can crash Go's race detector.
func (s *stream) requestProgressAfter(delay time.Duration) {
	if delay > 0 {
		s.progress.Reset(delay)
	} else {
		signal(s.progressDue)
	}
}

// requestProgress requests progress until ctx ends.
func (s *stream) requestProgress(ctx context.Context, rpc pb.Watch_WatchClient, interval time.Duration) {
	for {
		select {
		case <-s.progress.C:
		case <-s.progressDue:
		case <-ctx.Done():
			return
		}

		s.progress.Reset(interval)
		_ = rpc.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}})
	}
}
