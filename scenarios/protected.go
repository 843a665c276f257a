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

// probeInterval returns the argument for Protect. Real time has shorter limits, which three probes at the default interval would use up.
func probeInterval(t bound.Timing) time.Duration {
	if t.Virtual() {
		return 0 // the default
	}
	return 500 * time.Millisecond
}

// naiveManager has the optional methods of the naive manager too, which a wrapper would otherwise hide from the harness.
type naiveManager interface {
	harness.Manager
	harness.Pusher
	harness.KeyOwner
}

// protectedManager protects the clients of the manager that it wraps.
type protectedManager struct {
	naiveManager
	interval time.Duration
}

// Apply passes on the dial options of a protected config. Protect changes no other field.
func (m protectedManager) Apply(ctx context.Context, targets []harness.Target) error {
	targets = slices.Clone(targets)
	for i, t := range targets {
		targets[i].DialOptions = failover.Protect(t.Config(), m.interval).DialOptions
	}
	return m.naiveManager.Apply(ctx, targets)
}
