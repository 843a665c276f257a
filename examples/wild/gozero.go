package main

import (
	"context"
	"slices"
	"sync"

	"github.com/zeromicro/go-zero/core/discov"
	"github.com/zeromicro/go-zero/core/logx"

	"github.com/stormwatch/stormwatch/harness"
)

// goZero is go-zero's service discovery. It waits for etcd while it holds a mutex, which can stop virtual time, and keeps its clients in a
// process-wide registry.
func goZero() harness.Candidate {
	return harness.Candidate{
		Name: "go-zero-discov", Summary: "github.com/zeromicro/go-zero/core/discov, Subscriber (use the embedded engine)",
		Workloads: []*harness.Workload{addresses()}, Timing: plain,
		New: func(s harness.Setup) (harness.Manager, error) {
			logx.Disable()
			return harness.Mirror{FollowTarget: subscribe}.New(s)
		},
	}
}

// addresses is the workload of instances whose keys hold their addresses and nothing else, as go-zero's Publisher writes them.
func addresses() *harness.Workload {
	return registry{
		name: "addresses", summary: "Instances whose keys hold their addresses, and which come and go.", prefix: "/services/",
		value: func(_, address string) string { return address },
	}.workload()
}

// subscribe subscribes to the instances until ctx ends, and publishes what Values returns at each call of the listener.
func subscribe(ctx context.Context, target harness.Target, publish func(harness.View)) error {
	made := make(chan error, 1)
	var sub *discov.Subscriber
	// NewSubscriber blocks until it has read the instances and takes no context, so call it in a goroutine.
	go func() {
		var err error
		sub, err = discov.NewSubscriber(slices.Clone(target.Endpoints), "/services")
		made <- err
	}()
	select {
	case err := <-made:
		if err != nil {
			return err
		}
	case <-ctx.Done():
		return nil
	}
	// The listener runs on another goroutine. The mutex keeps an older view from being published after a newer one.
	var one sync.Mutex
	show := func() {
		one.Lock()
		defer one.Unlock()
		publish(harness.View{Facts: facts(byName(sub.Values()))})
	}
	sub.AddListener(show)
	show()
	<-ctx.Done()
	sub.Close()
	return nil
}
