package rank

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/stormwatch/stormwatch/harness/record"
)

// WithStory returns a text with a story as a table after its first line.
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
		row := fmt.Sprintf("  %*.0d  %-*s  %-*s  %s", stepWidth, l.Step, actorWidth, l.Actor, actionWidth, l.Action, l.Result) // no step 0
		lines = append(lines, strings.TrimRight(row, " "))
	}

	return strings.TrimSuffix(strings.Join(append(lines, rest), "\n"), "\n")
}
