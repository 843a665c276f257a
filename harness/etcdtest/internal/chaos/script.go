package chaos

import (
	"cmp"
	"context"
	"time"

	"github.com/stormwatch/stormwatch/harness"
)

// This file has the methods with which a test in package contract injects faults directly, outside the run's plan. Such faults are called
// scripted.

// Outlast makes the run's outages at least 10 s longer than ttl, so that a lease with that TTL expires. Call it before the first request.
func (o *Observer) Outlast(ttl time.Duration) { o.run.outageTime = max(OutageTime, ttl+10*time.Second) }

// Script begins the incident with the given name outside the plan, as soon as no other incident is active. Unless the incident is
// instantaneous, it lasts until end is called. number is the client to hit, for a fault that hits only one. ok is false if the filter
// leaves the fault out, or if the fault needs a leased key and there is none.
func (o *Observer) Script(name string, c *harness.Cluster, number int) (end func(), ok bool) {
	return o.beginScripted(&incident{run: o.run, kind: kindNamed(name), client: client{c, number}})
}

// ScriptOn is like Script, for a fault on the member m. If m is nil, the fault chooses a member as usual.
func (o *Observer) ScriptOn(name string, c *harness.Cluster, m *harness.Member) (end func(), ok bool) {
	return o.beginScripted(&incident{run: o.run, kind: kindNamed(name), client: client{cluster: c}, member: m})
}

// ScriptDeletion injects the fault keys-deleted for a single key.
func (o *Observer) ScriptDeletion(c *harness.Cluster, key string) {
	end, _ := o.beginScripted(&incident{run: o.run, kind: kindNamed("keys-deleted"), client: client{cluster: c}, key: key})
	end()
}

func (o *Observer) beginScripted(i *incident) (end func(), ok bool) {
	r := o.run
	if r.shared.Filter.Removes(i.kind.name) {
		r.locked(func() { o.observations.Waived = append(o.observations.Waived, i.kind.name) })
		return func() {}, false
	}
	for r.isRedialing() || !i.tryReserve() {
		time.Sleep(pollInterval)
	}
	if i.kind.needs&leased != 0 && !hasLeasedKey(i.cluster) {
		r.locked(func() { r.incident = nil })
		return func() {}, false
	}

	r.locked(func() { o.onFault(i.kind) })
	ctx, cancel := context.WithCancel(r.ctx)
	i.until = ctx.Done()
	r.background.Add(1)
	i.start()
	return func() {
		cancel()
		for i.isActive() {
			time.Sleep(time.Millisecond)
		}
	}, true
}

// tryReserve makes i the run's active incident unless another is active, and reports whether it has succeeded.
func (i *incident) tryReserve() bool {
	r := i.run
	r.mu.Lock()
	defer r.mu.Unlock()
	r.incident = cmp.Or(r.incident, i)
	return r.incident == i
}

// NoteKill records that the test has killed the process of a client, so that the expiry of its leases is not blamed on a fault.
func (o *Observer) NoteKill(number int) {
	o.run.mu.Lock()
	defer o.run.mu.Unlock()
	o.run.expireLeases()
	for id, l := range o.run.leases.live {
		if l.owner.number == number {
			l.orphan = true
			o.run.leases.live[id] = l
		}
	}
}

// BeginStoryAt leaves the events before t out of the story. A test with many similar rounds uses it to show only the last ones.
func (o *Observer) BeginStoryAt(t time.Time) {
	o.run.locked(func() {
		if !o.run.storyEnded {
			o.run.storyStart = t.Sub(o.run.began)
		}
	})
}

// NoteTrigger writes t to the journal, if there is one. If the process then crashes, the parent process uses the last trigger to decide
// which promise is broken.
func (o *Observer) NoteTrigger(t Trigger) {
	if o.run.journal != nil {
		o.run.locked(func() { _ = o.run.journal.Encode(journalEntry{Trigger: t}) })
	}
}
