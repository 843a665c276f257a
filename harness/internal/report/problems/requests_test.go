package problems

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/record"
)

func TestMarkdownHasRequestsInACodeBlock(t *testing.T) {
	results := falseClaim(rank.Uncovered, "")
	results[0].Verdicts[0].Requests = &record.RequestTable{
		Heading: "Requests of manager 2:", Rows: []record.RequestRow{{AtMs: 900, Request: "Put ```<b>*", Result: "ok"}},
	}
	for name, write := range map[string]func(io.Writer){
		"a list of problems":   func(out io.Writer) { Printer{}.PrintMarkdown(out, All(results)) },
		"a soak":               func(out io.Writer) { PrintSoakMarkdown(out, All(results)) },
		"an uncovered problem": func(out io.Writer) { PrintKnownMarkdown(out, results) },
	} {
		var out strings.Builder
		write(&out)
		require.Contains(t, out.String(), "\n\n    Requests of manager 2:\n       0.900s  Put ```<b>*  ok\n\n", name)
		require.Equal(t, 1, strings.Count(out.String(), "0.900s"), name)
	}
}
