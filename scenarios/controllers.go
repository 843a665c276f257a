package scenarios

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
)

// maxKills limits the positions in a reconcile that one run tries. Each takes a lease duration.
const maxKills = 3

func killedBetweenWrites(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager()
	w.RequireOwner(alpha)
	w.StartRival()

	positions := killPositions(w)
	if len(positions) == 0 {
		w.Skip("no Kubernetes controller made several writes for an object that another client had written")
	}
	for _, position := range positions {
		w.Inject(fault.KillAfterWrite(currentOwner(w), position)).Heal()
		w.Sleep(w.Timing().LeaseTTL + w.Timing().Refresh)
		w.RequireOwner(alpha)
	}
}

// killPositions draws positions from the controller's reconciles so far. It prefers those next to the creation of an object, since a
// missing or a second child is the harm that the checks can see.
func killPositions(w *harness.World) (positions []int) {
	var creations []int
	reached := map[int]bool{}
	for _, d := range w.Snapshot().Deeds {
		if reached[d.Step] = true; d.Did == record.Created && d.Step > 0 {
			creations = append(creations, d.Step)
		}
	}
	var best, good, others []int
	for _, position := range w.Rand.Perm(len(reached) + 1) {
		switch before, after := slices.Contains(creations, position), slices.Contains(creations, position+1); {
		case position == 0 || !reached[position+1]:
		case before && after:
			best = append(best, position)
		case before || after:
			good = append(good, position)
		default:
			others = append(others, position)
		}
	}
	positions = slices.Concat(best, good, others)
	return positions[:min(len(positions), maxKills)]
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
