package chaos

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness"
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
	run    *Run
	kind   *kind
	until  <-chan struct{} // replaces its length if it is scripted
	member *harness.Member // replaces the watched one if a script has chosen it
	key    string          // the only one to delete, if a script has chosen it
	event  *event          // its beginning, in the story

	// The kind's begin sets these.
	heals     []func() error
	length    time.Duration
	compacts  bool // at its end
	permanent bool // its end heals nothing
	// lingers means that a majority serves, so that the code can fail over. It excuses nothing, and outlasts the limit of Eventually.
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

// blocks reports whether the incident, which may be nil, keeps a message from etcd. The caller holds the run's mu.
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
		for r.ctx.Err() == nil && r.excuseRedial() { // a check that blocks would not notice
			r.sleep(pollInterval)
		}
		if !i.permanent {
			endExposure()
		}
	}()
	time.Sleep(time.Millisecond) // the clients notice, before the message goes on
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
