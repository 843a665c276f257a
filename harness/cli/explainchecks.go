package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/stormwatch/stormwatch/harness/cli/internal/terminal"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
)

// explainedChecks lists every name that can appear in a verdict: the checks, and the requirements that scenarios set.
var explainedChecks = rule.ChecksByName(rule.RecordCheck, rule.Requirement)

func checkNames() []string {
	return mapSlice(explainedChecks, func(c rule.CheckInfo) string { return c.Name })
}

// checkTopic returns the topic of a check.
func checkTopic(c rule.CheckInfo) topic {
	summary, _, _ := strings.Cut(c.Text, ". ")
	return topic{c.Name, "check", strings.TrimSuffix(summary, "."), func(out io.Writer) {
		fmt.Fprintf(out, "# %s: a check\n\n%s\n\n%s\n\n", c.Name, terminal.Wrap(c.Text), terminal.Wrap("If a check fails, `--verbose` "+
			"prints the evidence, and `--report FILE` draws the timeline. For the time limits and the outcomes of a run, see "+
			"docs/reference/verdicts.md."))
	}}
}

// faultTopic returns the topic of a fault.
func faultTopic(d fault.Description) topic {
	use := "Use it in a schedule for `try`. It lasts until the end, unless you add a time such as `for 30s`. " +
		"See docs/reference/schedules.md."
	switch {
	case faultkind.Of(d.Name).Is(faultkind.Job):
		use = "It works only in a trial of a job. See docs/any-program.md#jobs."
	case faultkind.Of(d.Name).Is(faultkind.Trial):
		use = "It works only in a trial, such as those of the scenario `request-faults`. See docs/reference/schedules.md."
	case d.Once:
		use = "Use it in a schedule for `try`. It needs no healing. See docs/reference/schedules.md."
	}
	switch {
	case d.TLS:
		use = "Its cluster needs TLS. " + use
	case d.Auth:
		use = "Its cluster needs authentication. " + use
	}
	return topic{d.Name, "fault", d.About, func(out io.Writer) {
		effect := terminal.Wrap("Effect: " + d.About + ".")
		fmt.Fprintf(out, "# %s: a fault\n\n%s\n\n    %s\n\n%s\n\n", d.Name, effect, d.Usage, terminal.Wrap(use))
	}}
}
