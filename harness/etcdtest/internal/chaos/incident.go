package chaos

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness"
)

const (
	// OutageTime is the length of an outage. It exceeds 60 s, the default TTL of a concurrency.Session, so that such a session expires.
	OutageTime = 70 * time.Second
	// patience is how long an incident waits for a leader, or for its own requests to the cluster.
	patience = time.Minute
)

// incident is a fault that affects a cluster or its connections, such as an outage, as opposed to a single message. A run has at most one
// active incident.
type incident struct {
	client
	run    *Run
	kind   *kind
	until  <-chan struct{} // if set, the incident lasts until this is closed, instead of for length
	member *harness.Member // if set, the member to hit, instead of the one that serves a watch
	key    string          // if set, the only key that keys-deleted deletes
	event  *event          // the line of the story at which the incident begins

	// The function kind.begin sets the following fields.
	heals     []func() error
	length    time.Duration
	compacts  bool // etcd compacts its history just before the incident ends
	permanent bool // the connections stay broken after the incident has ended
	// lingers means that the cluster still works, so the code under test is expected to fail over. Such an incident does not suspend the
	// time limits, and stays active for as long as a call of Eventually is waiting.
	lingers bool

	// The run's mu guards these.
	blocking bool // requests do not reach etcd
	refusing bool // writes fail at once
}

// victim returns the client that the incident hits, or zero if it hits all.
func (i *incident) victim() client {
	if i.kind.perClient {
		return i.client
	}
	return client{}
}

// blocks reports whether the incident keeps a message from reaching etcd. i may be nil. The caller holds the run's mu.
func (i *incident) blocks(m *message) bool {
	if i == nil || !i.blocking {
		return i.refuses(m)
	}
	if i.kind.perClient {
		return m.client == i.client
	}
	return m.cluster == i.cluster
}

// refuses reports whether the incident, which may be nil, refuses a message. The caller holds the run's mu.
func (i *incident) refuses(m *message) bool {
	if i == nil || !i.refusing || m.cluster != i.cluster {
		return false
	}
	return m.is(writes) && m.is(isUnary) && !m.unconnected
}

// HoldIncidents waits until any incident that is being injected is active, and keeps others from beginning until release is called.
func (r *Run) HoldIncidents() (release func()) {
	r.beginning <- struct{}{}
	return func() { <-r.beginning }
}

// start injects the incident, and blocks until it is active. The incident is healed in the background when its time is over.
func (i *incident) start() {
	r := i.run
	i.event = &event{who: i.subject(), fault: i.kind.story}
	r.note(i.event)
	endExcuse := r.excuse(i.victim())
	endExposure := r.observer.onExposure(i.victim().number)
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
		endExposure()
		return
	}
	go func() {
		end()
		// Keep the time limits suspended while the clients reconnect. Await does that at each poll, but cannot while its condition blocks.
		for r.ctx.Err() == nil && r.excuseRedial() {
			r.sleep(pollInterval)
		}
		if !i.permanent {
			endExposure()
		}
	}()
	// Give the clients time to notice the incident, before the message that triggered it is sent.
	time.Sleep(time.Millisecond)
}

// last waits for the end of the incident, and heals it.
func (i *incident) last() {
	r := i.run
	if i.until != nil && i.length > 0 {
		<-i.until
	} else {
		r.sleep(i.length)
	}
	if i.lingers {
		r.outlastEventually()
	}
	if i.length > 0 {
		r.outlastChecks(i.excuses)
	}
	if i.compacts && r.ctx.Err() == nil {
		r.note(&event{who: i.cluster.Name(), fault: "etcd compacts"})
		i.check(compact(i))
	}

	defer r.excuse(i.victim())()
	r.locked(func() {
		i.blocking = false
		i.refusing = false
	})
	if i.length > 0 && !i.permanent {
		r.note(&event{who: i.subject(), result: "the fault ends", important: true})
	}
	for _, heal := range slices.Backward(i.heals) {
		i.check(heal())
	}
	if i.length > 0 && r.ctx.Err() == nil {
		_, err := i.awaitLeader()
		i.check(err)
	}
	r.locked(func() {
		r.clock.healed = time.Now()
		r.clock.victim = i.victim()
	})
}

func (i *incident) subject() string {
	if i.kind.perClient {
		return i.client.String()
	}
	return i.cluster.Name()
}

// check records an error in injecting or healing the incident, if err is not nil. The run then does not count as passed.
func (i *incident) check(err error) {
	if err != nil {
		i.run.locked(func() { i.run.err = fmt.Errorf("the fault %s did not work: %w", i.kind.name, err) })
	}
}

// inject begins a fault as part of the incident. It also moves the incident's line in the story to the present time, because other requests
// may have passed while the incident was being prepared.
func (i *incident) inject(f harness.Fault) error {
	i.run.update(i.event, func() { i.event.at = time.Since(i.run.began) })
	heal, err := i.run.env.World.BeginFault(f)
	if err != nil {
		return fmt.Errorf("%s: %w", f, err)
	}
	i.heals = append(i.heals, heal)
	return nil
}
