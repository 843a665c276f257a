package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/judge/diagnosis"
)

// remediesIntro comes before the fix of a problem about failover. Unlike run, explain does not know the fault, so it states the condition.
const remediesIntro = "If the member hangs or is cut off while another is healthy, there is a shortcut. In Go, use\n" +
	"`clientv3.New(failover.Protect(config))`: `stormwatch explain protect`. It has not run in\n" +
	"production yet, so try it on one instance first. In any language, use HAProxy:\n" +
	"`stormwatch explain haproxy`. Neither helps a silent watch on a healthy member."

func problemTopic(d diagnosis.Diagnosis) topic {
	return topic{d.Name, problemKind, d.Summary, func(out io.Writer) {
		text := d.Explanation()
		if diagnosis.AboutFailover(d.Name) {
			text = strings.Replace(text, "\n\nFix: ", "\n\n"+remediesIntro+"\n\nFix: ", 1)
		}
		fmt.Fprintf(out, "# %s\n\n%s\n\n", d, text)
	}}
}

func remedyTopic(name string) topic {
	summary, text := diagnosis.ExplainRemedy(name)
	return topic{name, problemKind, summary, func(out io.Writer) { fmt.Fprintf(out, "# %s: %s\n\n%s\n\n", name, summary, text) }}
}
