package chaos

import (
	"context"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/status"

	"github.com/stormwatch/stormwatch/harness/internal/inject/rpc"
)

const (
	// lateTime is the length of a short delay, during which other goroutines and the test can overtake a message.
	lateTime = 300 * time.Millisecond
	// stallTime is the length of a long delay, during which timers can fire and elections can finish.
	stallTime = 10 * time.Second
	// maxDeadline is the longest request deadline that a fault waits out. A longer deadline most likely belongs to the whole test.
	maxDeadline = time.Minute
)

func refuse(r *Run, m *message) error {
	r.disturb(m.obstructs)()
	if !m.is(writes) {
		r.update(m.event, func() { m.event.fault = "times out" })
	}
	return r.refusal(m)
}

// refusal returns the error for a request that etcd does not serve, and adds it to the story.
func (r *Run) refusal(m *message) error {
	err := rpc.Refusal(m.request, func(ctx context.Context) {
		defer r.disturb(true)()
		r.noteResult(m.event, "until its deadline")
		<-ctx.Done()
	})
	r.noteResult(m.event, reason(err))
	return err
}

func loseResponse(r *Run, m *message) error {
	var answer error
	lost := rpc.DropResponse(m.ctx, func() error {
		answer = m.send()
		return answer
	})
	return r.replaceAnswer(answer, lost)
}

func breakConnection(r *Run, m *message) error {
	answer := m.send()
	return r.replaceAnswer(answer, m.unlessAbandoned(rpc.ErrBroken))
}

// replaceAnswer returns fault in place of etcd's real answer. If the run's faults have ended meanwhile, it returns answer, because a
// blocking call, such as one for a lock, may return after Settle.
func (r *Run) replaceAnswer(answer, fault error) error {
	if r.ctx.Err() != nil {
		return answer
	}
	r.disturb(false)()
	return fault
}

func renewLate(_ *Run, m *message) error {
	m.answeredLate = true
	return m.send()
}

// renewalDelay returns how long to delay the response to a renewal. That is nearly the longest delay that the lease survives if the client
// renews it after a third of its TTL, as clientv3 does, but at most stallTime.
func renewalDelay(ttl time.Duration) time.Duration { return min(ttl*2/5, stallTime) }

func deliverLate(r *Run, m *message) error { return r.sendAfter(m, lateTime) }

func stall(r *Run, m *message) error { return r.sendAfter(m, stallTime) }

// sendAfter delays a message, and then sends it. The story shows the result of a delayed request on the line where the delay ends.
func (r *Run) sendAfter(m *message, delay time.Duration) error {
	if m.is(isRequest) {
		r.noteResult(m.event, "")
	}
	m.event = r.hold(m, m.withinDeadline(delay))
	return m.send()
}

func respondLate(r *Run, m *message) error {
	err := m.send()
	r.hold(m, m.withinDeadline(lateTime))
	return m.unlessAbandoned(err)
}

// stallResponse holds a response until the caller's deadline, or for stallTime if there is none, and then delivers it. So the call can
// succeed although its context has just ended.
func stallResponse(r *Run, m *message) error {
	err := m.send()
	if m.is(hasDeadline) {
		r.hold(m, 2*maxDeadline)
	} else {
		r.hold(m, stallTime)
	}
	return err
}

func outlastDeadline(r *Run, m *message) error {
	if !m.is(hasDeadline) {
		return outlastTimeout(r, m)
	}
	err := m.send()
	end := r.hold(m, 2*maxDeadline)
	return r.noteError(end, m.unlessAbandoned(err))
}

// outlastTimeout lets etcd apply a write, holds the response for etcd's request timeout, and then returns etcd's timeout error.
func outlastTimeout(r *Run, m *message) error {
	r.update(m.event, func() { m.event.fault = "no response before etcd's timeout" })
	answer := m.send()
	if r.ctx.Err() != nil {
		return answer
	}

	end := r.hold(m, requestsTo(m.cluster).Timeout())
	err := r.replaceAnswer(answer, m.unlessAbandoned(rpctypes.ErrGRPCTimeout))
	return r.noteError(end, err)
}

func delayWrite(r *Run, m *message) error {
	r.applyLater(m, lateTime)
	return rpc.ErrDelayed
}

// overtakeWrite fails a write with a timeout, and applies it after the same client's next write, or at the latest after stallTime.
func overtakeWrite(r *Run, m *message) error {
	applyNow := r.applyLater(m, stallTime)
	r.locked(func() { r.overtaken[m.client] = applyNow })
	return rpc.ErrDelayed
}

// sendOvertaken applies the client's write that overtakeWrite has held back, if there is one.
func (r *Run) sendOvertaken(from client) {
	var applyNow func()
	r.locked(func() {
		applyNow = r.overtaken[from]
		delete(r.overtaken, from)
	})
	if applyNow != nil {
		applyNow()
	}
}

// applyLater applies a write after a delay, or when applyNow is called, unless its client has closed.
func (r *Run) applyLater(m *message, delay time.Duration) (applyNow func()) {
	r.noteResult(m.event, "")
	send := m.detach()
	end := r.disturb(false)
	wait, endWait := context.WithTimeout(r.ctx, delay)
	applied := make(chan struct{})
	r.background.Go(func() {
		defer close(applied)
		defer end()
		<-wait.Done()
		ctx, cancel := context.WithTimeout(context.WithoutCancel(m.ctx), stallTime)
		defer cancel()
		member, result := send(ctx)
		result = "arrives late: " + result
		r.note(&event{who: m.event.who, member: member, what: m.event.what, result: result, site: m.event.site, important: true})
	})
	return func() {
		endWait()
		<-applied
	}
}

// withinDeadline caps a delay at 90% of the time until the message's deadline, so that the message still arrives in time.
func (m *message) withinDeadline(delay time.Duration) time.Duration {
	if deadline, ok := m.ctx.Deadline(); ok {
		return min(delay, time.Until(deadline)/10*9)
	}
	return delay
}

// unlessAbandoned returns err, or gRPC's error if the caller's context has ended.
func (m *message) unlessAbandoned(err error) error {
	if m.ctx.Err() != nil {
		return status.FromContextError(m.ctx.Err()).Err()
	}
	return err
}

// hold blocks for delay, or until the message's context or the run's faults end. It adds the line "the delay ends" to the story, and
// returns that event.
func (r *Run) hold(m *message, delay time.Duration) *event {
	defer r.disturb(m.obstructs)()
	select {
	case <-time.After(delay):
	case <-m.ctx.Done():
	case <-r.ctx.Done():
	}
	end := &event{who: m.event.who, what: m.event.what, result: "the delay ends", site: m.event.site, important: true}
	r.note(end)
	return end
}
