package chaos

import (
	"context"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/status"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/explore"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/intercept"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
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
	r.noteResult(m.event, "")
	r.disturb(m.obstructs)()
	if !m.is(writes) {
		r.update(m.event, func() { m.event.fault = "times out" })
		return explore.ErrReadTimeout
	}
	_, err := intercept.Refuse(intercept.Call{Request: request.Request{Kind: request.Kind{Method: m.method}}})
	return status.Convert(err).Err()
}

func loseResponse(r *Run, m *message) error {
	if err := m.send(); err != nil || r.ctx.Err() != nil { // a call for a lock may return after Settle
		return err
	}
	r.locked(r.clock.restart)
	return rpctypes.ErrGRPCTimeoutDueToLeaderFail
}

func deliverLate(r *Run, m *message) error { return r.sendAfter(m, lateTime) }

func stall(r *Run, m *message) error { return r.sendAfter(m, stallTime) }

// sendAfter delays a message on its way. The story shows the result of a request where it arrives.
func (r *Run) sendAfter(m *message, delay time.Duration) error {
	if m.is(isUnary) {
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
	err := m.send()
	r.hold(m, 2*maxDeadline)
	return m.unlessAbandoned(err)
}

// delayWrite answers a write with a timeout, and applies it later, unless its client has closed.
func delayWrite(r *Run, m *message) error {
	r.noteResult(m.event, "")
	send := m.detach()
	end := r.disturb(false)
	r.background.Go(func() {
		defer end()
		r.sleep(lateTime)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(m.ctx), stallTime)
		defer cancel()
		r.note(&event{who: m.event.who, what: m.event.what, result: "arrives late: " + send(ctx), site: m.event.site})
	})
	return rpctypes.ErrGRPCTimeout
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
