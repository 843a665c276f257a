package rank

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// WithStory inserts story, the sequence of steps that led to a failure, as a table after the first line of text.
func WithStory(text string, story []record.StoryLine) string {
	if len(story) == 0 {
		return text
	}

	var stepWidth int
	for _, l := range story {
		stepWidth = max(stepWidth, len(strconv.Itoa(l.Step)))
	}

	var rows []string
	for _, l := range story {
		if l.Fault {
			l.Result = "FAULT: " + l.Result
		}
		// The verb %*.0d prints step 0 as blanks.
		rows = append(rows, fmt.Sprintf("  %*.0d\t%s\t%s\t%s", stepWidth, l.Step, l.Actor, l.Action, l.Result))
	}

	first, rest, _ := strings.Cut(text, "\n")
	return strings.TrimSuffix(first+"\n"+format.Align(rows)+"\n"+rest, "\n")
}
