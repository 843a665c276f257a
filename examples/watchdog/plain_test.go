package watchdog

import (
	"context"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// plainLoop is the last loop of docs/quickstart.md, with WithRequireLeader. It uses only the exported fields of its Follower.
type plainLoop struct {
	*Follower
	idleTimeout time.Duration
}

func runPlain(f *Follower, ctx context.Context) error {
	return plainLoop{f, idleTimeout}.Run(ctx)
}

func (p plainLoop) Run(ctx context.Context) error {
	for {
		_ = p.watch(ctx) // every error has the same remedy
		if !sleep(ctx, retryPause) {
			return ctx.Err()
		}
	}
}

func (p plainLoop) watch(ctx context.Context) error {
	var progress sync.WaitGroup
	defer progress.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	idle := time.AfterFunc(p.idleTimeout, func() { cancel(errIdle) })
	defer idle.Stop()

	list, err := p.Client.Get(ctx, p.Prefix, clientv3.WithPrefix())
	if err != nil {
		return err
	}
	p.Replace(list)

	ctx = clientv3.WithRequireLeader(ctx)
	responses := p.Client.Watch(ctx, p.Prefix, clientv3.WithPrefix(), clientv3.WithRev(list.Header.Revision+1))
	progress.Go(func() {
		for sleep(ctx, progressInterval) {
			_ = p.Client.RequestProgress(ctx) // if this fails, the idle timer fires
		}
	})
	for response := range responses {
		if err := response.Err(); err != nil {
			return err
		}
		idle.Reset(p.idleTimeout)
		if len(response.Events) > 0 {
			p.Apply(response.Events)
		}
	}
	return context.Cause(ctx)
}
