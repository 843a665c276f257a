package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness/cli/internal/gate"
)

// openBenchBaseline returns the build that --against names, or nil without that flag.
func (b *benchmark) openBenchBaseline(cmd *cobra.Command, list []*series) (*gate.Build, error) {
	tested := b.testbed
	tested.common.Workload = list[0].Workload
	if b.client.Program == nil {
		tested.manager, _ = b.catalogue.candidate(list[0].Manager) // the series has come from the catalogue
	}
	c := b.catalogue
	c.gate = new(gateSummary) // a benchmark is no gate, so its output does not end with a verdict
	builds, err := openBaselines(cmd, c, []testbed{tested}, b.against, plainFlag{plain: true}, false)
	return builds[tested.manager.Name], err
}

// withBaseline measures each series in the baseline too, with the same seeds. It returns the list with each baseline's series before its
// counterpart. After an error, the remaining series have no baseline.
func (b *benchmark) withBaseline(ctx context.Context, baseline *gate.Build, list []*series, progress io.Writer) (both []*series, _ error) {
	for i, s := range list {
		if !s.hasRuns() || ctx.Err() != nil {
			both = append(both, s)
			continue
		}

		fmt.Fprintf(progress, "measuring the baseline: %s\n", s.title())
		seeds := []string{"--seed", strconv.FormatUint(b.seed, 10), "--runs", strconv.Itoa(len(s.Measured))}
		one := b.runForSeed(i, s, b.seed)
		measured, err := baseline.Measure(ctx, slices.Concat(s.words(), seeds, baselineFlags(one.Spec)))
		if err != nil {
			return append(both, list[i:]...), incompleteError{fmt.Errorf("--against %s: %s: %w", b.against, s.title(), err)}
		}

		old := &series{Series: measured, engine: s.engine}
		old.Manager += "@" + filepath.Base(baseline.Name)
		for _, m := range old.Measured {
			old.problem = cmp.Or(old.problem, m.Problem)
		}
		s.baseline = old
		both = append(both, old, s)
	}
	return both, nil
}

// reportBaselineFailures prints why runs of a series' baseline were left out: the first run that failed, and the first that was not judged.
// That is an error only if no run is left to compare with, because a change is not to blame for the failures of the old code.
func (s *series) reportBaselineFailures(out io.Writer) error {
	old := s.baseline
	if old == nil {
		return nil
	}

	reported := map[bool]bool{}
	for _, m := range old.Measured {
		if m.Failure != "" && !reported[m.NotJudged] {
			reported[m.NotJudged] = true
			first, _, _ := strings.Cut(m.Failure, "\n")
			fmt.Fprintf(out, "%s (the baseline), seed %d: %s\n", old.title(), m.Seed, first)
		}
	}
	if len(old.Summary().Took) == 0 {
		return incompleteError{fmt.Errorf("%s: nothing was compared, because no run of the baseline gave a measurement", s.title())}
	}
	return nil
}
