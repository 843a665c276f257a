package chaos

import (
	"cmp"
	"context"
	"time"

	"github.com/stormwatch/stormwatch/harness"
)

// This file has the steps with which a script changes its run.

// Outlast makes outages longer than a TTL. It is called before the first request.
func (o *Observer) Outlast(ttl time.Duration) { o.run.outageTime = max(OutageTime, ttl+10*time.Second) }

// Script begins an incident that is not in the plan, once no other is in force. It lasts until end is called, unless it takes no time.
// number is the client that it hits, if it hits only one. It returns false if the test leaves the fault out, or it has no lease to hit.
func (o *Observer) Script(name string, c *harness.Cluster, number int) (end func(), ok bool) {
	return o.beginScripted(&incident{run: o.run, kind: kindNamed(name), client: client{c, number}})
}

// ScriptOn is Script for a fault on a member. If that is nil, the fault chooses one as usual.
func (o *Observer) ScriptOn(name string, c *harness.Cluster, m *harness.Member) (end func(), ok bool) {
	return o.beginScripted(&incident{run: o.run, kind: kindNamed(name), client: client{cluster: c}, member: m})
}

// ScriptDeletion is the fault keys-deleted for a single key.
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
		for i.isInForce() {
			time.Sleep(time.Millisecond)
		}
	}, true
}

// tryReserve reports whether the incident is that of its run, which it becomes unless another is in force.
func (i *incident) tryReserve() bool {
	r := i.run
	r.mu.Lock()
	defer r.mu.Unlock()
	r.incident = cmp.Or(r.incident, i)
	return r.incident == i
}

// NoteKill notes that the test has killed the process of a client.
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

// BeginStoryAt leaves earlier events out of the story, for a script that repeats itself.
func (o *Observer) BeginStoryAt(t time.Time) {
	o.run.locked(func() {
		if !o.run.storyEnded {
			o.run.storyStart = t.Sub(o.run.began)
		}
	})
}

// NoteTrigger notes in the journal, if there is one, what a crash would have followed.
func (o *Observer) NoteTrigger(t Trigger) {
	if o.run.journal != nil {
		o.run.locked(func() { _ = o.run.journal.Encode(journalEntry{Trigger: t}) })
	}
}
