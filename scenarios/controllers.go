package scenarios

import (
	"fmt"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
)

// A scenario begins faults for this long. Each kill takes a lease duration. Other faults wait for the workload to create the next parent.
const (
	killPeriod    = 70 * time.Second
	failingPeriod = 60 * time.Second
	deletePeriod  = 20 * time.Second
	lagPeriod     = 40 * time.Second
)

// cacheLag is long enough for any reconcile to finish on the old data.
const cacheLag = 3 * time.Second

// begin injects a fault. It returns an error if no untried request is left, and a nil injection if no request matched. The run's result
// reports such a miss.
func begin(w *harness.World, format string, args ...any) (*harness.Injection, error) {
	f, err := fault.Parse(fmt.Sprintf(format, args...))
	if err != nil {
		w.Abort(err)
	}
	if _, err := f.Resolve(w); err != nil {
		return nil, err
	}
	injection, _ := w.Begin(f)
	w.Sleep(0) // ends a run that was interrupted meanwhile
	return injection, nil
}

// repeat calls try until it has nothing more to try, or a period is over. It returns the error of the first call.
func repeat(w *harness.World, period time.Duration, try func() error) error {
	end := w.Elapsed() + period
	first := try()
	for err := first; err == nil && w.Elapsed() < end; {
		err = try()
	}
	return first
}

// failedWrites has one replica and never restarts it, since a new leader would repair what the old one has given up on.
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

// parentDeleted kills first, since a restart would repair the harm of the other deletions.
func parentDeleted(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager()
	w.RequireOwner(alpha)
	if !w.Snapshot().Replica {
		w.Skip("only a Kubernetes controller has parents: use --kubernetes if this is one")
	}

	kill := w.Inject(fault.KillManager(firstManager))
	_, _ = begin(w, "DeleteParent(alpha)") // the result says so if there is none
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
