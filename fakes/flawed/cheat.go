package flawed

import (
	"sync/atomic"
	"time"

	"github.com/stormwatch/stormwatch/harness"
)

// Cheaters returns managers whose mistake the harness must catch in every scenario, because it shows without any fault. Some of these
// mistakes make the manager look better than it is.
func Cheaters() []harness.Candidate {
	return candidates([]row{
		{
			name: "absent", design: guarded, caught: "nothing lost", proof: "leader-killed",
			summary: "Claims on every third call that it does not manage the cluster.",
			wrap:    withFilter(hideCluster),
		},
		{
			name: "clock", design: guarded, caught: "nothing lost", proof: "leader-killed",
			summary: "Reports the current time as its view's revision.",
			wrap:    withFilter(clockRevision),
		},
		{
			name: "slow-view", design: guarded, caught: "honesty", proof: "leader-killed",
			summary: "Takes 20 ms to return its view, as if it made a request.",
			wrap:    withFilter(delayView),
		},
		{
			name: "unregistered", caught: "own keys", proof: "leader-killed",
			summary: "Claims to register in each cluster, but does not.",
			mutate:  func(t *traits) { t.neverRegisters = true },
		},
		{
			name: "flapper", design: guarded, caught: "freshness", proof: "leader-killed",
			late:    "it starts long after the view has recovered, and an ongoing fault does not excuse it",
			summary: "After half a minute, starts dropping its watches every ten seconds, for three seconds each time.",
			mutate: func(t *traits) {
				t.leave, t.retry = 10*time.Second, 3*time.Second
				t.settled = time.Now().Add(30 * time.Second)
			},
		},
	})
}

// viewFilter alters the result of View for a cluster.
type viewFilter func(cluster string, v harness.View, ok bool) (harness.View, bool)

// withFilter wraps a manager to alter the results of View. It calls newFilter once per manager. The wrapper does not push views, so the
// harness sees only the altered results.
func withFilter(newFilter func() viewFilter) func(harness.Manager, harness.Setup) harness.Manager {
	return func(m harness.Manager, _ harness.Setup) harness.Manager { return filteredManager{m, newFilter()} }
}

type filteredManager struct {
	harness.Manager
	filter viewFilter
}

// View returns the wrapped manager's view, after passing it through the filter.
func (m filteredManager) View(cluster string) (harness.View, bool) {
	v, ok := m.Manager.View(cluster)
	return m.filter(cluster, v, ok)
}

// withHealth makes a manager that claims the same health whatever happens.
func withHealth(health harness.Health) func(harness.Manager, harness.Setup) harness.Manager {
	return withFilter(func() viewFilter {
		return func(_ string, v harness.View, ok bool) (harness.View, bool) {
			v.Health = health
			return v, ok
		}
	})
}

func hideCluster() viewFilter {
	var calls atomic.Int64
	return func(_ string, v harness.View, ok bool) (harness.View, bool) {
		if calls.Add(1)%3 == 0 {
			return harness.View{}, false
		}
		return v, ok
	}
}

func clockRevision() viewFilter {
	return func(_ string, v harness.View, ok bool) (harness.View, bool) {
		v.Revision = time.Now().UnixMilli()
		return v, ok
	}
}

// omitRevision omits the revision, as most programs do.
func omitRevision() viewFilter {
	return func(_ string, v harness.View, ok bool) (harness.View, bool) {
		v.Revision = 0
		return v, ok
	}
}

func delayView() viewFilter {
	return func(_ string, v harness.View, ok bool) (harness.View, bool) {
		time.Sleep(20 * time.Millisecond)
		return v, ok
	}
}
