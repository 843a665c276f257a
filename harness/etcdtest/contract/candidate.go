package contract

import (
	"errors"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/model/unexported"
)

var errNoAdapter = errors.New("start is nil: want the adapter that starts your component")

// NewCache makes the arguments of [TestCache] a candidate for the scenarios, the soak, the benchmark and the lab.
//
// The adapter is called for each cluster, and again a second after it has failed or called [Process.Fail]. New endpoints or credentials
// stop the component, and start another. Its values are the view. Once stop has returned, the process exits: its context ends, and
// Process.Client is closed.
//
// Any keys that the component keeps under leases are checked too. To require that it keeps one, give the candidate's Timing a LeaseTTL,
// which is then also Process.TTL. Process.Config has keepalives and a backoff cap, so their lack shows only in code that makes its own.
func NewCache(
	name string,
	entry func(name, addr string) (key, value string),
	start func(p Process) (values func() []string, stop func() error, err error),
) harness.Candidate {
	invalid := checkEntry(entry)
	if start == nil {
		invalid = errNoAdapter
	}
	if invalid != nil {
		return harness.NewCandidate(name, func(harness.Setup) (harness.Manager, error) { return nil, invalid }, harness.Keys(nil))
	}

	instances := newRegistry(entry)
	c := harness.NewCandidate(name, func(setup harness.Setup) (harness.Manager, error) {
		s := &supervisor{starter: cacheStarter(start), factsIn: instances.factsIn, registers: setup.Timing.LeaseTTL > 0}
		return s.open(setup)
	}, instances.workload())
	unexported.FixIntervals(&c)
	return c
}

// NewRegistration makes the adapter of [TestRegistration] a candidate, as [NewCache] does. The component must keep a key under a lease. Any
// keys that it follows are judged by its traffic, see [harness.NewClient].
func NewRegistration(name string, start func(p Process) (stop func() error, err error)) harness.Candidate {
	c := harness.NewClient(name, nil, harness.Keys(nil))
	c.New = func(setup harness.Setup) (harness.Manager, error) {
		if start == nil {
			return nil, errNoAdapter
		}
		s := &supervisor{starter: registrationStarter(start), registers: true}
		return s.open(setup)
	}
	return c
}
