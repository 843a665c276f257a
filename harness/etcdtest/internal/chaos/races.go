package chaos

import (
	"context"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/stormwatch/stormwatch/internal/goroutine"
)

// A request takes no virtual time, so normally nothing happens between two consecutive requests of a goroutine. This file lets package
// contract put other requests in between. No time passes meanwhile, so this does not count as a fault, and works even while the code holds
// a mutex.

// turns lets waiting requests proceed one at a time. Each request sends a channel to queue, and proceeds when that channel is closed.
type turns struct {
	queue chan chan struct{}
	ended <-chan struct{}
}

// Interleave makes concurrent unary requests take turns until end is called, so that clients which start at the same instant alternate
// their requests.
func (o *Observer) Interleave() (end func()) {
	ctx, cancel := context.WithCancel(o.run.ctx)
	t := &turns{queue: make(chan chan struct{}), ended: ctx.Done()}
	o.run.locked(func() { o.turns = t })

	bubble := goroutine.CurrentBubble()
	o.run.background.Go(func() {
		for {
			select {
			case turn := <-t.queue:
				// Wait until the previous request has its response, and its sender has queued its next request.
				o.run.awaitIdle(bubble)
				close(turn)
			case <-t.ended:
				return
			}
		}
	})
	return cancel
}

// awaitIdle blocks until no other goroutine in the bubble can run. Only one caller may wait at a time, because two would each see the other
// as running, and wait forever.
func (r *Run) awaitIdle(bubble goroutine.Bubble) {
	r.settling <- struct{}{}
	defer func() { <-r.settling }()
	bubble.Settle()
}

func (o *Observer) awaitTurn() {
	var t *turns
	o.run.locked(func() { t = o.turns })
	if t == nil {
		return
	}

	turn := make(chan struct{})
	select {
	case t.queue <- turn:
		<-turn
	case <-t.ended:
	}
}

// AfterPage arranges for change to be called once, after etcd has answered a read with only some of its keys, and before the client gets
// that page. Several calls apply to successive pages.
func (o *Observer) AfterPage(change func()) {
	o.run.locked(func() { o.afterPages = append(o.afterPages, change) })
}

func (o *Observer) notePage(response any) {
	if !isPage(response) {
		return
	}

	change := func() {}
	o.run.locked(func() {
		if waiting := o.afterPages; len(waiting) > 0 {
			change = waiting[0]
			o.afterPages = waiting[1:]
		}
	})
	change()
}

func isPage(response any) bool {
	switch response := response.(type) {
	case *pb.RangeResponse:
		return response.GetMore()
	case *pb.TxnResponse:
		return slices.ContainsFunc(response.GetResponses(), func(op *pb.ResponseOp) bool { return op.GetResponseRange().GetMore() })
	}
	return false
}
