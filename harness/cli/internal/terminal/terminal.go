// Package terminal writes the command's output for a terminal. It escapes what could control the terminal ([TextWriter]), knows its width
// and colours, lays out the help ([PrintHelp]), and shows the progress of a command ([Progress]).
package terminal

import (
	"io"
	"os"

	"golang.org/x/term"

	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/record"
)

// IsTerminal reports whether a writer is a terminal.
func IsTerminal(out io.Writer) bool {
	f, isFile := Underlying(out).(*os.File)
	return isFile && term.IsTerminal(int(f.Fd()))
}

// UseColour reports whether to colour what is printed on a writer: on terminals, unless NO_COLOR (https://no-color.org) is set or the
// terminal is dumb.
func UseColour(out io.Writer) bool {
	return IsTerminal(out) && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
}

// Coloured returns text in the outcome's colour: red for failed, green for passed, yellow for not judged.
func Coloured(o record.Outcome, text string) string {
	code := map[record.Outcome]string{record.Failed: "31", record.Passed: "32", record.NotJudged: "33"}[o]
	if code == "" {
		return text
	}
	return "\x1b[" + code + "m" + text + "\x1b[0m"
}

// OutcomeText is an outcome as it is printed, a failure in capital letters.
func OutcomeText(o record.Outcome) string {
	if o == record.Failed {
		return "FAILED"
	}
	return rank.OutcomeText(o)
}

// Width returns the width of the terminal behind a command's output, or zero if there is none.
func Width(out io.Writer) int {
	if f, ok := Underlying(out).(*os.File); ok {
		if width, _, err := term.GetSize(int(f.Fd())); err == nil {
			return width
		}
	}
	return 0
}
