package cli

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness/bench"
	"github.com/stormwatch/stormwatch/harness/cli/internal/gate"
	"github.com/stormwatch/stormwatch/harness/record"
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
		seeds := []string{"--seed", strconv.FormatUint(b.seed, 10), "--runs", strconv.Itoa(s.runs)}
		one := b.runForSeed(i, s, b.seed)
		measured, err := baseline.Measure(ctx, slices.Concat(s.words(), seeds, baselineFlags(one.Spec)))
		if err != nil {
			return append(both, list[i:]...), incompleteError{fmt.Errorf("--against %s: %s: %w", b.against, s.title(), err)}
		}

		old := &series{Series: s.Series, engine: s.engine}
		old.Manager += "@" + filepath.Base(baseline.Name)
		old.Measured = measured
		if never := slices.IndexFunc(measured, func(m bench.Measurement) bool { return m.Problem != "" }); never >= 0 {
			old.problem = measured[never].Problem
		}
		s.baseline = old
		both = append(both, old, s)
	}
	return both, nil
}

// change returns how the median of a series differs from that of its baseline, or "-" if one of them has none.
func (s *series) change() string {
	if s.baseline == nil {
		return "-"
	}
	before, hadMedian := s.baseline.Summary().Took.Quantile(0.5)
	after, hasMedian := s.Summary().Took.Quantile(0.5)
	switch {
	case !hadMedian || !hasMedian:
		return "-"
	case before == bench.Never && after == bench.Never:
		return "still never"
	case before == bench.Never:
		return "recovers now"
	case after == bench.Never:
		return "never now"
	case after < before:
		return "-" + record.Stamp(before-after)
	}
	return "+" + record.Stamp(after-before)
}
