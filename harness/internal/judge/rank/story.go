package rank

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/stormwatch/stormwatch/harness/record"
)

// WithStory inserts story, the sequence of steps that led to a failure, as a table after the first line of text.
func WithStory(text string, story []record.StoryLine) string {
	if len(story) == 0 {
		return text
	}

	var stepWidth, actorWidth, actionWidth int
	for _, l := range story {
		stepWidth = max(stepWidth, len(strconv.Itoa(l.Step)))
		actorWidth = max(actorWidth, len(l.Actor))
		actionWidth = max(actionWidth, utf8.RuneCountInString(l.Action))
	}

	first, rest, _ := strings.Cut(text, "\n")
	lines := []string{first}
	for _, l := range story {
		if l.Fault {
			l.Result = "FAULT: " + l.Result
		}
		// The verb %*.0d prints step 0 as blanks.
		row := fmt.Sprintf("  %*.0d  %-*s  %-*s  %s", stepWidth, l.Step, actorWidth, l.Actor, actionWidth, l.Action, l.Result)
		lines = append(lines, strings.TrimRight(row, " "))
	}

	return strings.TrimSuffix(strings.Join(append(lines, rest), "\n"), "\n")
}
