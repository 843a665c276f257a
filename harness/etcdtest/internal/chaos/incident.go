package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
)

const (
	// OutageTime outlasts the default TTL of a concurrency.Session.
	OutageTime = 70 * time.Second
	// patience is how long an incident waits for the cluster.
	patience = time.Minute
)

// incident is a fault in a cluster, or between it and its clients. A run has one at a time.
type incident struct {
	client
	run   *Run
	kind  *kind
	event *event // its beginning, in the story

	// The kind's begin sets these.
	heals    []func() error
	length   time.Duration
	compacts bool // at its end
	// lingers means that a majority serves, so that the code can fail over. It excuses nothing, and outlasts the limit of Eventually.
	lingers bool

	blocking bool // requests do not reach etcd; the run's mu guards it
}

// blocks reports whether the incident, which may be nil, keeps the requests of a client from etcd. The caller holds the run's mu.
func (i *incident) blocks(c client) bool {
	if i == nil || !i.blocking {
		return false
	}
	if i.kind.perClient {
		return c == i.client
	}
	return c.cluster == i.cluster
}

// HoldIncidents waits for an incident that is beginning, and lets no other begin until release is called.
func (r *Run) HoldIncidents() (release func()) {
	r.beginning <- struct{}{}
	return func() { <-r.beginning }
}

// start blocks until the incident is in force. It ends by itself.
func (i *incident) start() {
	r := i.run
	i.event = &event{who: i.subject(), fault: i.kind.story}
	r.note(i.event)
	endExcuse := r.disturb(false)
	endObstacle := r.obstruct(i.kind.obstructs)
	release := r.HoldIncidents()
	i.check(i.kind.begin(i))
	release()
	if i.lingers {
		endExcuse()
	}

	end := func() {
		defer r.background.Done()
		i.last()
		endObstacle()
		endExcuse()
		r.locked(func() { r.incident = nil })
	}
	if i.length == 0 {
		end()
		return
	}
	go end()
	time.Sleep(time.Millisecond) // the clients notice, before the message goes on
}

// last waits for the end of the incident, and heals it.
func (i *incident) last() {
	r := i.run
	r.sleep(i.length)
	if i.lingers {
		r.outlastEventually()
	}
	if i.compacts && r.ctx.Err() == nil {
		r.note(&event{who: i.cluster.Name(), fault: "etcd compacts"})
		i.check(compact(i))
	}

	defer r.disturb(false)()
	r.locked(func() { i.blocking = false })
	if i.length > 0 {
		r.note(&event{who: i.subject(), result: "the fault ends", important: true})
	}
	for _, heal := range slices.Backward(i.heals) {
		i.check(heal())
	}
	if i.length > 0 && r.ctx.Err() == nil {
		_, err := i.awaitLeader()
		i.check(err)
	}
	r.locked(func() { r.clock.healed = time.Now() })
}

func (i *incident) subject() string {
	if i.kind.perClient {
		return i.client.String()
	}
	return i.cluster.Name()
}

// check notes an error, after which the run does not count as a pass.
func (i *incident) check(err error) {
	if err != nil {
		i.run.locked(func() { i.run.err = fmt.Errorf("the fault %s did not work: %w", i.kind.name, err) })
	}
}

// inject also dates the incident, since other requests may have passed while it was prepared.
func (i *incident) inject(f harness.Fault) error {
	i.run.update(i.event, func() { i.event.at = time.Since(i.run.began) })
	heal, err := i.run.env.World.BeginFault(f)
	if err != nil {
		return fmt.Errorf("%s: %w", f, err)
	}
	i.heals = append(i.heals, heal)
	return nil
}

// block injects faults that keep requests from etcd.
func (i *incident) block(faults ...harness.Fault) (err error) {
	// A stream that has just been opened reaches etcd first. Otherwise gRPC would retry it under a mutex, which stops the clock.
	time.Sleep(time.Microsecond)

	i.length = OutageTime
	i.run.locked(func() { i.blocking = true })
	for _, f := range faults {
		err = errors.Join(err, i.inject(f))
	}
	return err
}

func outage(i *incident) error {
	var resets []harness.Fault
	for _, m := range i.cluster.Members() {
		resets = append(resets, fault.Reset(m))
	}
	return i.block(resets...)
}

func cutOff(i *incident) error { return i.block(fault.BlackholeManager(i.cluster, i.number)) }

// disconnect is cutOff without the open connections, in whose buffers the events would survive a compaction.
func disconnect(i *incident) error {
	err := cutOff(i)
	for _, m := range i.cluster.Members() {
		cluster.Requests(i.cluster).Disconnect(i.number, m.Name())
	}
	return err
}

func compacting(begin func(*incident) error) func(*incident) error {
	return func(i *incident) error {
		i.compacts = true
		return begin(i)
	}
}

// compact writes elsewhere first, so that even a watch that has missed nothing cannot resume.
func compact(i *incident) error {
	_, err := cluster.Requests(i.cluster).Compact(context.Background())
	return err
}

func endWatches(i *incident) error {
	for _, w := range cluster.Requests(i.cluster).Watches() {
		w.End()
	}
	return nil
}

func compactWatches(i *incident) error {
	for _, w := range cluster.Requests(i.cluster).Watches() {
		_ = w.Compact(context.Background()) // its client may have closed it meanwhile
	}
	return nil
}

func revokeLeases(i *incident) error {
	i.run.NoteRevocation(i.cluster)
	return i.inject(fault.LoseLease(i.cluster))
}
