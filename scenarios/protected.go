package scenarios

import (
	"context"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/fakes/flawed"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/manager/failover"
)

// protected returns the naive manager with [failover.Protect] and no other change, so that the two can be compared.
func protected() harness.Candidate {
	naive := flawed.Naive()
	c := naive
	c.Name = "protected"
	c.Summary = "Like naive, with failover.Protect (not for production): it leaves a hung member, but not a silent watch on a healthy one."
	c.Proof = "progress-answered-events-withheld"
	c.New = func(s harness.Setup) (harness.Manager, error) {
		m, err := naive.New(s)
		if err != nil {
			return nil, err
		}
		return protectedManager{naiveManager: m.(naiveManager), interval: probeInterval(s.Timing)}, nil
	}
	return c
}

// probeInterval returns the probe interval for [failover.Protect]. Staleness limits are shorter in real time, and three probes at the
// default interval would use them up.
func probeInterval(t bound.Timing) time.Duration {
	if t.Virtual() {
		return 0 // the default
	}
	return 500 * time.Millisecond
}

// naiveManager is [harness.Manager] plus the optional interfaces that the naive manager implements. A wrapper that embedded only Manager
// would hide those from the harness.
type naiveManager interface {
	harness.Manager
	harness.Pusher
	harness.KeyOwner
}

// protectedManager wraps a manager, and applies [failover.Protect] to the configuration of its clients.
type protectedManager struct {
	naiveManager
	interval time.Duration
}

// Apply replaces each target's dial options with those from [failover.Protect], which changes no other field of a configuration.
func (m protectedManager) Apply(ctx context.Context, targets []harness.Target) error {
	targets = slices.Clone(targets)
	for i, t := range targets {
		targets[i].DialOptions = failover.Protect(t.Config(), m.interval).DialOptions
	}
	return m.naiveManager.Apply(ctx, targets)
}
