package scenarios

import (
	"fmt"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
)

// These periods limit how long a controller scenario keeps injecting new faults. Each fault takes a while: after a kill the lease has to
// expire, and the other faults wait until the workload creates another object for the controller to reconcile.
const (
	killPeriod    = 70 * time.Second
	failingPeriod = 60 * time.Second
	deletePeriod  = 20 * time.Second
	lagPeriod     = 40 * time.Second
)

// cacheLag is long enough for any reconcile to finish on the old data.
const cacheLag = 3 * time.Second

// begin parses and injects a fault whose target may be "untried", which means a kind of request that the fault has not hit yet. It returns
// an error if no such kind is left. It returns a nil injection if no matching request came, which the run's result reports.
func begin(w *harness.World, format string, args ...any) (*harness.Injection, error) {
	f, err := fault.Parse(fmt.Sprintf(format, args...))
	if err != nil {
		w.Abort(err)
	}
	if _, err := f.Resolve(w); err != nil {
		return nil, err
	}
	injection, _ := w.Begin(f)
	// Sleep ends the scenario if the run was interrupted during Begin, whose error is ignored.
	w.Sleep(0)
	return injection, nil
}

// repeat calls try until it returns an error, which means that nothing is left to try, or until the period is over. It returns the result
// of the first call.
func repeat(w *harness.World, period time.Duration, try func() error) error {
	end := w.Elapsed() + period
	first := try()
	for err := first; err == nil && w.Elapsed() < end; {
		err = try()
	}
	return first
}

// failedWrites refuses a controller's writes, or loses their responses, one kind of write at a time. It runs a single replica and never
// restarts it, because a new leader would redo the work that the old one dropped, and so hide the bug.
func failedWrites(w *harness.World) {
	w.StartManager()
	if err := repeat(w, failingPeriod, func() error {
		_, noRefusal := begin(w, "RefuseRequest(alpha, 1, untried)")
		if _, noLoss := begin(w, "LoseResponse(alpha, 1, untried)"); noLoss == nil {
			return nil
		}
		return noRefusal
	}); err != nil {
		w.Abort(err)
	}
}

func cacheLags(w *harness.World) {
	w.StartManager()
	if err := repeat(w, lagPeriod, func() error {
		lag, err := begin(w, "DelayCache(1, untried, %v)", cacheLag)
		if lag != nil {
			w.Sleep(2 * cacheLag)
			lag.Heal()
		}
		return err
	}); err != nil {
		w.Abort(err)
	}
}

// parentDeleted deletes objects that a controller reconciles: one while the controller is down, and then others right after it has made a
// write for them. The kill comes first, because a later restart would clean up after the other deletions, and so hide the bug.
func parentDeleted(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager()
	w.RequireOwner(alpha)
	if !w.Snapshot().Kubernetes.IsReplica {
		w.Skip("only a Kubernetes controller has parents: use --kubernetes if this is one")
	}

	kill := w.Inject(fault.KillManager(firstManager))
	_, _ = begin(w, "DeleteParent(alpha)") // if there is no such object, the run's result reports that
	kill.Heal()
	w.Sleep(w.Timing().LeaseTTL + w.Timing().Refresh)
	w.RequireOwner(alpha)

	_ = repeat(w, deletePeriod, func() error {
		_, err := begin(w, "DeleteAfterWrite(1, untried)")
		return err
	})
}

func killedBetweenWrites(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager()
	w.RequireOwner(alpha)
	w.StartRival()

	if err := repeat(w, killPeriod, func() error {
		kill, err := begin(w, "KillAfterWrite(%d, untried)", currentOwner(w))
		if kill != nil {
			kill.Heal()
			w.Sleep(w.Timing().LeaseTTL + w.Timing().Refresh)
			w.RequireOwner(alpha)
		}
		return err
	}); err != nil {
		w.Abort(err)
	}
}

func rollingUpdate(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager()
	w.RequireOwner(alpha)
	w.StartRival()

	owner := currentOwner(w)
	if owner == firstManager {
		w.CloseManager()
	} else {
		w.CloseRival()
	}
	w.RequireTakeover(alpha, owner)
}
