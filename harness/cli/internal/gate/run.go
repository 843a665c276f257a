package gate

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/bench"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

// graceTime is how long the baseline's process may outlast the run's time limit before it is stopped.
const graceTime = 2 * time.Second

// run runs a subject once in the baseline, and again in a replay build of it if the virtual clock gets stuck. The run is skipped if the
// baseline lacks the subject's manager, workload, scenario or faults.
func (b *Build) run(ctx context.Context, s Subject) (sample, error) {
	if missing := b.lacks(s.Spec); missing != "" {
		return sample{Outcome: record.Skipped, Cause: "it lacks " + missing}, nil
	}

	first := b.program(ctx, s.Progress)
	r, err := runProgram(ctx, first, s)
	if !r.needsReplayBuild() {
		return r, err
	}

	b.UseReplayBuild()
	if replayBuild := b.program(ctx, s.Progress); replayBuild != first {
		return runProgram(ctx, replayBuild, s)
	}
	return r, err
}

// runProgram runs a subject once with the binary at path.
func runProgram(ctx context.Context, path string, s Subject) (sample, error) {
	spec := s.Spec
	args := []string{"try", "-"}
	if spec.Scenario.Schedule == "" {
		args = []string{"run", spec.Scenario.Name}
	}
	args = append(args, s.Flags...)
	// Use --seeds and not --seed, because with --seed the run command may go on to further seeds.
	args = append(args, "--seeds", fmt.Sprintf("%d-%[1]d", spec.Seed), "--workers", "1")
	if spec.Limit > 0 {
		args = append(args, "--limit", spec.Limit.String())
	}
	if spec.Trials > 0 && spec.Scenario.Schedule == "" {
		args = append(args, "--trials", strconv.Itoa(spec.Trials))
	}

	limit := min(spec.TimeLimit(), math.MaxInt64-graceTime)
	ctx, cancel := context.WithTimeoutCause(ctx, limit+graceTime, fmt.Errorf("no result after %v", limit))
	defer cancel()
	runs, err := ask[sample](ctx, path, spec.Scenario.Schedule, args...)
	if err != nil {
		return sample{}, err
	}
	if runs[0].Outcome == "" {
		return sample{}, fmt.Errorf("its command %s printed no outcome", args[0])
	}

	old := runs[0]
	// The baseline does not get the known lines, so apply those for idle watches here.
	old.Outcome, old.Cause = s.Known.JudgeIdleWatches(old.Outcome, old.Cause, old.Verdicts)
	return old, nil
}

// lacks returns a phrase that names the spec's manager, workload, scenario or fault that the baseline does not have, or "" if nothing is
// missing.
func (b *Build) lacks(spec runner.Spec) string {
	if len(b.workloads) == 0 {
		return "this manager"
	}
	if !slices.Contains(b.workloads, spec.Workload) {
		return "the workload " + spec.Workload
	}
	if spec.Scenario.Schedule == "" && !b.has("scenarios", spec.Scenario.Name) {
		return "this scenario"
	}

	parsed, _ := schedule.Parse(spec.Scenario.Schedule) // cannot fail, since the current build has run it
	for _, step := range parsed.Steps {
		if inject, ok := step.Action.(schedule.Inject); ok {
			name, _, _ := strings.Cut(inject.Fault.String(), "(")
			if !b.has("faults", name) {
				return "the fault " + name
			}
		}
	}
	return ""
}

// Measure runs the baseline's command bench with arguments that select one series, and returns that series.
func (b *Build) Measure(ctx context.Context, args []string) (bench.Series, error) {
	series, err := ask[bench.Series](ctx, b.Path, "", args...)
	if err != nil {
		return bench.Series{}, err
	}
	return series[0], nil
}
