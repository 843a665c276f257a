package chaos

import (
	"context"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/stormwatch/stormwatch/internal/goroutine"
)

// A request takes no virtual time, so nothing comes between two requests of a goroutine by itself. This file lets a script arrange that.
// No time passes meanwhile, so it is no fault, and works while the code holds a mutex.

// turns is a queue of requests. Each sends a channel, and goes on when that is closed.
type turns struct {
	queue chan chan struct{}
	ended <-chan struct{}
}

// Interleave makes the unary requests of one instant take turns, until end is called.
func (o *Observer) Interleave() (end func()) {
	ctx, cancel := context.WithCancel(o.run.ctx)
	t := &turns{queue: make(chan chan struct{}), ended: ctx.Done()}
	o.run.locked(func() { o.turns = t })

	bubble := goroutine.CurrentBubble()
	o.run.background.Go(func() {
		for {
			select {
			case turn := <-t.queue:
				o.run.awaitIdle(bubble) // the previous request has its response, and its sender has queued again
				close(turn)
			case <-t.ended:
				return
			}
		}
	})
	return cancel
}

// awaitIdle blocks until no other goroutine can run. Its callers take turns, since each would wait for the other for ever.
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

// AfterPage calls change once, when etcd has answered a read with only a part of its keys. Each further call is for one more such read.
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
