package chaos

import (
	"context"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/status"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/intercept"
	"github.com/stormwatch/stormwatch/harness/internal/extensions/gotests/explore"
)

const (
	// lateTime lets other goroutines and the test overtake a message.
	lateTime = 300 * time.Millisecond
	// stallTime also lets timers and elections overtake it.
	stallTime = 10 * time.Second
	// maxDeadline is the longest deadline that a fault outlasts. A longer one is most likely that of the whole test.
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
	err := explore.Refusal(m.request, func(ctx context.Context) {
		defer r.disturb(true)()
		r.noteResult(m.event, "until its deadline")
		<-ctx.Done()
	})
	r.noteResult(m.event, reason(err))
	return err
}

func loseResponse(r *Run, m *message) error {
	var answer error
	lost := explore.LoseResponse(m.ctx, func() error {
		answer = m.send()
		return answer
	})
	return r.replaceAnswer(answer, lost)
}

func breakConnection(r *Run, m *message) error {
	answer := m.send()
	return r.replaceAnswer(answer, m.unlessAbandoned(intercept.ErrBroken))
}

// replaceAnswer returns the error of a fault, or etcd's answer if the faults have ended: a call for a lock may return after Settle.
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

// renewalDelay returns about the longest delay that a lease survives if it is renewed after a third of its TTL, as clientv3 does.
func renewalDelay(ttl time.Duration) time.Duration { return min(ttl*2/5, stallTime) }

func deliverLate(r *Run, m *message) error { return r.sendAfter(m, lateTime) }

func stall(r *Run, m *message) error { return r.sendAfter(m, stallTime) }

// sendAfter delays a message on its way. The story shows the result of a request where it arrives.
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

// stallResponse delivers a response at the last moment: if the caller's context ends, it does so just as the response arrives.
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

// outlastTimeout applies a write, and fails it when etcd would give up on it.
func outlastTimeout(r *Run, m *message) error {
	r.update(m.event, func() { m.event.fault = "no response before etcd's timeout" })
	answer := m.send()
	if r.ctx.Err() != nil {
		return answer
	}

	end := r.hold(m, cluster.Requests(m.cluster).Timeout())
	err := r.replaceAnswer(answer, m.unlessAbandoned(rpctypes.ErrGRPCTimeout))
	return r.noteError(end, err)
}

func delayWrite(r *Run, m *message) error {
	r.applyLater(m, lateTime)
	return intercept.ErrDelayed
}

// overtakeWrite delays a write until the next one of its client has been applied.
func overtakeWrite(r *Run, m *message) error {
	applyNow := r.applyLater(m, stallTime)
	r.locked(func() { r.overtaken[m.client] = applyNow })
	return intercept.ErrDelayed
}

// sendOvertaken applies the write that waits for a client's next one, if any.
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

// withinDeadline shortens a delay, so that the message is still in time.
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

// hold delays a message, at most until its context or the faults end. It returns the event of that end.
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
