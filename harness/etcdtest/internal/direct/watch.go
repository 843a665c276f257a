package direct

import (
	"context"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
)

// watcher implements clientv3.Watcher on top of the members' own direct clients. Those are shared with the harness, so Close does nothing,
// and the watches end with the context in the field client.
type watcher struct {
	Router
	client context.Context
}

func (w watcher) Watch(ctx context.Context, key string, options ...clientv3.OpOption) clientv3.WatchChan {
	ctx, cancel := context.WithCancel(ctx)
	context.AfterFunc(w.client, cancel)

	wanted := clientv3.OpWatch(key, options...)
	s := &watch{Router: w.Router, key: key, options: slices.Clip(options), next: wanted.Rev(), notify: wanted.IsCreatedNotify()}
	out := make(chan clientv3.WatchResponse, 1)
	err := s.open(ctx)
	go func() {
		defer close(out)
		defer cancel()
		for err == nil && s.forward(ctx, out) {
			err = s.open(ctx)
		}
	}()
	return out
}

func (w watcher) RequestProgress(ctx context.Context) error {
	d, err := w.choose(ctx)
	if err != nil {
		return err
	}
	return d.RequestProgress(ctx)
}

func (watcher) Close() error { return nil }

// watch is one watch, which resumes on a working member whenever the leader changes.
type watch struct {
	Router
	key     string
	options []clientv3.OpOption
	next    int64 // the revision to resume at
	notify  bool  // the caller has used WithCreatedNotify, and has not got that response yet

	stream    context.Context
	responses clientv3.WatchChan
}

func (w *watch) open(ctx context.Context) (err error) {
	w.responses, err = call(ctx, w.Router, func(d harness.Direct) (clientv3.WatchChan, error) {
		w.stream = w.term(ctx)
		return d.Watch(w.stream, w.key, append(w.options, clientv3.WithRev(w.next), clientv3.WithCreatedNotify())...), nil
	})
	return err
}

// forward passes on the responses of one member, and reports whether to resume on another.
func (w *watch) forward(ctx context.Context, out chan<- clientv3.WatchResponse) bool {
	for response := range w.responses {
		switch {
		case response.Err() != nil:
			if w.hasMoved(ctx) {
				return true
			}
		case response.Created:
			if w.next == 0 {
				w.next = response.Header.GetRevision() + 1
			}
			if !w.notify {
				continue
			}
			w.notify = false
		case len(response.Events) > 0:
			w.next = response.Events[len(response.Events)-1].Kv.ModRevision + 1
		}

		select {
		case out <- response:
		case <-ctx.Done():
		}
	}
	return w.hasMoved(ctx)
}

// hasMoved reports whether the watch's stream has ended because the leader has changed. It waits briefly, because a dying member may end
// the stream before Router.term notices the change.
func (w *watch) hasMoved(ctx context.Context) bool {
	select {
	case <-w.stream.Done():
		return ctx.Err() == nil
	case <-time.After(2 * pollInterval):
		return false
	}
}
