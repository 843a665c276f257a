package cli

import (
	"cmp"
	"fmt"
	"io"
	"runtime/debug"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/internal/gobuild"
	"github.com/stormwatch/stormwatch/internal/proc"
)

// runSize is what the memory of a run depends on.
type runSize struct {
	members int
	// length is how long the run lasts in virtual time.
	length time.Duration
	// replays means that the command makes a replay build.
	replays bool
}

// These are estimates for the runs whose size is not known beforehand.
const (
	soakMembers  = 6
	benchMembers = 3
	usualLength  = 5 * time.Minute
)

// replayMemory estimates how many bytes a run needs in a replay build, which collects no garbage below its memory limit. The figures are
// rounded up from the measurements in docs/reference/engines.md.
func (s runSize) replayMemory() int64 {
	const perRun, perMemberMinute = 150 << 20, 8 << 20
	garbage := float64(s.members) * s.length.Minutes() * perMemberMinute
	return perRun + int64(min(garbage, gobuild.ReplayMemoryLimit))
}

// fitReplays returns a number of parallel runs of a replay build that fits into the given memory, or zero if the default fits.
func (s runSize) fitReplays(out io.Writer, room int64) int {
	fitting := max(1, room/s.replayMemory())
	if fitting >= int64(virtualEngine.Parallelism()) {
		return 0
	}
	fmt.Fprintf(out, "running at most %d at once: a run of %v needs about %d MB in a replay build, and %d MB are free\n",
		fitting, s.length, s.replayMemory()>>20, room>>20)
	return int(fitting)
}

// fitWorkers returns a number of parallel runs at which the data of --keys, and the garbage of a replay build, fit into memory on every
// engine. given is the value of --workers. Zero means the engine's default.
func (c Catalogue) fitWorkers(engines []runner.Engine, size runSize, given int) (int, error) {
	workers := given
	replays := size.replays || gobuild.IsReplayBuild()
	if given == 0 && replays && slices.Contains(engines, virtualEngine) {
		room := proc.AvailableMemory()
		workers = size.fitReplays(c.stderr, min(room.Machine, room.Cgroup))
	}
	for _, e := range engines {
		n, err := c.keys.Workers(e, size.members, given)
		if err != nil {
			return 0, err
		}
		if n > 0 {
			workers = min(n, cmp.Or(workers, n))
		}
	}
	return workers, nil
}

// largestRun returns a size that none of the tasks exceeds.
func (c Catalogue) largestRun(tasks []run) runSize {
	size := runSize{length: usualLength}
	for _, t := range tasks {
		members := 0
		for _, cluster := range c.scenarioOf(t.Scenario).Clusters {
			members += cluster.Members
		}
		size.members = max(size.members, members)
		if parsed, err := schedule.Parse(t.Scenario.Schedule); err == nil {
			size.length = max(size.length, parsed.End())
		}
	}
	return size
}

// scenarioOf returns the scenario for a name or a schedule that has been validated.
func (c Catalogue) scenarioOf(ref runner.ScenarioRef) harness.Scenario {
	if ref.Schedule != "" {
		parsed, _ := schedule.Parse(ref.Schedule)
		return parsed.Scenario(ref.Name)
	}

	scenario, _ := c.scenario(ref.Name)
	return scenario
}

// saveMemory makes the garbage collector keep the heap small until restore is called. It is for the commands that read any number of runs.
func saveMemory() (restore func()) {
	before := debug.SetGCPercent(40)
	return func() { debug.SetGCPercent(before) }
}
