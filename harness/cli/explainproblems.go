package cli

import (
	"fmt"
	"io"

	"github.com/stormwatch/stormwatch/harness/internal/judge/diagnosis"
)

// remediesNote follows the fix of a problem about failover. Unlike run, explain does not know the fault, so it states the condition.
const remediesNote = "If the member hangs or is cut off while another is healthy, HAProxy helps without a change to the\n" +
	"code: `stormwatch explain haproxy`. In Go there is also `failover.Protect`, which is experimental:\n" +
	"`stormwatch explain protect`. Neither helps a silent watch on a healthy member."

func problemTopic(d diagnosis.Diagnosis) topic {
	return topic{d.Name, problemKind, d.Summary, func(out io.Writer) {
		text := d.Explanation()
		if diagnosis.AboutFailover(d.Name) {
			text += "\n\n" + remediesNote
		}
		fmt.Fprintf(out, "# %s\n\n%s\n\n", d, text)
	}}
}

func remedyTopic(name string) topic {
	summary, text := diagnosis.ExplainRemedy(name)
	return topic{name, problemKind, summary, func(out io.Writer) { fmt.Fprintf(out, "# %s: %s\n\n%s\n\n", name, summary, text) }}
}
