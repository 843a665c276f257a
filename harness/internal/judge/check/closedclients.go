package check

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// retryTime is how long one call on a closed etcd client may last. clientv3 retries such a call for 2.5 s, and the harness records each
// attempt.
const retryTime = 3 * time.Second

// closedCalls describes the calls that one line of the manager's code made on an etcd client that was already closed.
type closedCalls struct {
	delivery.ClosedCalls
	cluster string
}

// deadline returns the time by which the manager must have stopped calling the closed client.
func (c closedCalls) deadline() time.Duration { return c.Closed + runstate.ReleaseDelay + retryTime }

func (c closedCalls) areLate() bool { return c.Last > c.deadline() }

// clearedAt returns how long the run must last to show that the calls have stopped. By then, a loop that kept its pace would have made a
// call after the deadline. The wait is at least a minute, because a single call does not reveal the pace.
func (c closedCalls) clearedAt() time.Duration {
	return c.deadline() + max(c.LongestPause+time.Second, time.Minute)
}

func (c closedCalls) String() string {
	return fmt.Sprintf("%s called a client of %s %s after it was closed",
		cmp.Or(c.Site, "a goroutine of clientv3"), c.cluster, brief(c.Last-c.Closed))
}

// closedCalls returns the calls on etcd clients that the manager closed while it was running. Clients that were closed by the manager's own
// Close are left to the rules about leftovers.
func (m *manager) closedCalls() (all []closedCalls) {
	if m.Outlives {
		return nil
	}

	end := m.Until(record.Tenure{To: -1})
	for _, cluster := range m.Clusters {
		log := m.DeliveryLog(cluster.Name)
		if log == nil {
			continue
		}
		for _, c := range log.ClosedCalls {
			if c.Closed < end {
				all = append(all, closedCalls{c, cluster.Name})
			}
		}
	}
	return all
}

// lateClosedCalls returns the first series of calls on a closed client that continued past its deadline, or false if there is none.
func (m *manager) lateClosedCalls() (closedCalls, bool) {
	all := m.closedCalls()
	i := slices.IndexFunc(all, closedCalls.areLate)
	if i < 0 {
		return closedCalls{}, false
	}
	return all[i], true
}

// closedClientNeeds keeps a run going until it is clear whether the manager stops calling a closed client. That takes minutes, so it
// applies only in virtual time.
func (m *manager) closedClientNeeds(w Wait) (needs []Need) {
	if w.Stage != StageEnd || !m.Timing.Virtual() {
		return nil
	}

	for _, one := range m.all {
		if _, hasFailed := one.lateClosedCalls(); hasFailed || one.ManagerClose >= 0 {
			continue
		}
		for _, c := range one.closedCalls() {
			// Ignore clients that were closed during this wait. Otherwise a manager that keeps closing clients would never let the run end.
			if c.Closed <= w.From {
				needs = append(needs, Need{What: "the end of the calls on a closed client", Until: c.clearedAt(), Fixed: true})
			}
		}
	}
	return needs
}

// unclearedCalls returns a "not tested" verdict if the run ended too soon to show whether the manager stops calling a closed client.
func (m *manager) unclearedCalls() []record.Verdict {
	if _, hasFailed := m.lateClosedCalls(); hasFailed {
		return nil
	}

	end := m.Until(record.Tenure{To: -1})
	all := m.closedCalls()
	i := slices.IndexFunc(all, func(c closedCalls) bool { return end < c.clearedAt() })
	if i < 0 {
		return nil
	}

	calls := all[i]
	return []record.Verdict{m.labelWithManager(record.Verdict{
		Check: Leaks{}.Name(), Outcome: record.Skipped, Rule: rule.Untested, Cluster: calls.cluster, At: calls.Last,
		Evidence: fmt.Sprintf("whether it stops calling a closed client within two minutes: %s, and the run ended too soon", calls),
	})}
}
