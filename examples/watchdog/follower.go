// Package watchdog reads and watches a prefix with plain clientv3, and moves the watch off a member that has fallen behind.
//
// follower.go has the read and the watch, and watchdog.go decides when to move them. Copy both files. README.md lists the costs and limits.
package watchdog

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

const (
	// idleTimeout must be longer than the largest response takes to arrive, or that response is canceled and fetched again without end.
	idleTimeout      = 10 * time.Second
	progressInterval = 3 * time.Second
	retryPause       = time.Second
)

var (
	errIdle = errors.New("the watch was idle")
	errMove = errors.New("another member works better")
)

// Follower follows the keys under a prefix. Its callbacks run one at a time, on the goroutine of Run.
type Follower struct {
	// Client provides the endpoints, the settings and the login. Each endpoint must be one member, and not a proxy or a load balancer.
	Client *clientv3.Client
	Prefix string
	// Replace receives all keys, at the start and after each error.
	Replace func(*clientv3.GetResponse)
	// Apply receives each later change once, in order.
	Apply func([]*clientv3.Event)

	members  []*grpc.ClientConn // one connection for each endpoint
	current  int                // the index of the member that serves the watch
	revision atomic.Int64       // all changes up to this revision have been delivered; 0 until the keys have been read
}

// Run follows the keys until ctx ends. Call it once.
func (f *Follower) Run(ctx context.Context) error {
	// A client with several endpoints chooses the member itself, so each member needs its own connection. It opens on first use.
	for _, endpoint := range f.Client.Endpoints() {
		conn, err := f.Client.Dial(endpoint)
		if err != nil {
			return fmt.Errorf("dial %s: %w", endpoint, err)
		}
		defer conn.Close()
		f.members = append(f.members, conn)
	}

	f.current = rand.IntN(len(f.members)) // spreads a fleet of clients over the members
	for {
		err := f.follow(ctx)
		f.pause(ctx, err)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		log.Print("reading again after: ", err)
		f.current = (f.current + 1) % len(f.members)
	}
}

// pause waits before the next attempt. If the read has hung, it logs in meanwhile, because a cluster that was restored from a backup lets
// every request with an older token hang.
func (f *Follower) pause(ctx context.Context, cause error) {
	ctx, cancel := context.WithTimeout(ctx, retryPause)
	defer cancel()
	readHasHung := errors.Is(cause, errIdle) && f.revision.Load() == 0
	if readHasHung {
		// clientv3 logs in whenever it opens a stream, and has no other way to renew a token that etcd has not refused.
		watcher := clientv3.NewWatchFromWatchClient(pb.NewWatchClient(f.members[f.current]), f.Client)
		defer watcher.Close()
		_ = watcher.RequestProgress(ctx) // if this fails, the next read hangs too, and the login is repeated
	}
	<-ctx.Done()
}

// follow reads the keys once, and then watches them on one member after another, until the watch fails or is idle.
func (f *Follower) follow(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	idle := time.AfterFunc(idleTimeout, func() { cancel(errIdle) })
	defer idle.Stop()

	f.revision.Store(0)
	for {
		err := f.followUntilMove(ctx, idle)
		if !errors.Is(err, errMove) {
			return err
		}
	}
}

// followUntilMove runs the watch on the current member, with the watchdog beside it. Whichever ends first stops the other.
// It returns errMove if the watchdog ended first, and has then made the better member the current one.
func (f *Follower) followUntilMove(ctx context.Context, idle *time.Timer) error {
	ctx, stop := context.WithCancelCause(ctx)
	next := f.current
	var watchdog sync.WaitGroup
	watchdog.Go(func() {
		next = f.awaitBetterMember(ctx)
		stop(errMove)
	})

	err := f.readAndWatch(ctx, f.members[f.current], idle)
	stop(err)
	watchdog.Wait()
	f.current = next
	return context.Cause(ctx)
}

// readAndWatch reads the keys unless they were read before a move, and then watches them.
func (f *Follower) readAndWatch(ctx context.Context, member *grpc.ClientConn, idle *time.Timer) error {
	if f.revision.Load() == 0 {
		kv := clientv3.NewKVFromKVClient(pb.NewKVClient(member), f.Client)
		list, err := kv.Get(ctx, f.Prefix, clientv3.WithPrefix())
		if err != nil {
			return err
		}
		idle.Stop() // the time of a callback does not count
		f.Replace(list)
		idle.Reset(idleTimeout)
		f.revision.Store(list.Header.Revision)
	}
	return f.watch(ctx, member, idle)
}

// watch delivers the changes after f.revision, until the watch fails or ctx ends. Each response resets the idle timer.
func (f *Follower) watch(ctx context.Context, member *grpc.ClientConn, idle *time.Timer) error {
	watcher := clientv3.NewWatchFromWatchClient(pb.NewWatchClient(member), f.Client)
	defer watcher.Close()
	var progress sync.WaitGroup
	defer progress.Wait()
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(ctx))
	defer cancel()

	// etcd answers no progress request for a watch of a future revision, so on a quiet cluster the idle timer would fire. The watch
	// therefore starts at the revision that was already delivered, and deliver skips that revision.
	start := f.revision.Load()
	responses := watcher.Watch(ctx, f.Prefix, clientv3.WithPrefix(), clientv3.WithRev(start))
	progress.Go(func() {
		for sleep(ctx, progressInterval) {
			_ = watcher.RequestProgress(ctx) // if this fails, the idle timer fires
		}
	})
	for response := range responses {
		if err := response.Err(); err != nil {
			return err
		}
		idle.Stop()
		f.deliver(response, start)
		idle.Reset(idleTimeout)
	}
	return context.Cause(ctx)
}

// deliver applies the events of a response, except those of the revision start, and advances
// the revision after which the watch resumes.
func (f *Follower) deliver(response clientv3.WatchResponse, start int64) {
	events := slices.DeleteFunc(response.Events, func(e *clientv3.Event) bool { return e.Kv.ModRevision == start })
	switch {
	case len(events) > 0:
		f.Apply(events)
		// During a backlog, the header's revision is ahead of the events. To resume from there would skip the rest of the backlog.
		last := events[len(events)-1]
		f.revision.Store(last.Kv.ModRevision)
	case response.IsProgressNotify():
		f.revision.Store(max(f.revision.Load(), response.Header.Revision))
	}
}

// sleep waits for d, and reports whether ctx is still active.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}
