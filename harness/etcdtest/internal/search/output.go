package search

import (
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
)

// A loop that logs can write gigabytes. So the parent reads only edgeBytes from each end of a child's output, and shortens what it prints
// to edgeLines from each end.
const (
	edgeBytes = 4 << 20
	edgeLines = 250
	// logLines is how many log lines of the code under test are shown for a failed run, unless the user has selected just that run.
	logLines = 15
)

var (
	// markedRE matches the status lines of package testing, such as "=== RUN". framingRE matches what that package adds to a test's own
	// log: indentation, and control characters around errors.
	markedRE  = regexp.MustCompile(`\x16.*\n`)
	framingRE = regexp.MustCompile(`(?m)^\x0f?    |[\x0e\x0f]`)
	// artifactsRE matches the start of the line in which package testing prints a test's artifact directory. That line is kept, because the
	// directory's name is random.
	artifactsRE = regexp.MustCompile(`\x16=== ARTIFACTS \S+ `)
	// pieceRE splits output into pieces: a line of the test's own log, a report of the race detector, a crash, or any other line. Only the
	// last kind fills the capture group.
	pieceRE = regexp.MustCompile(`(?m)^\x0f?    .*\n|^={18}\n(?s:.*?)={18}\n|^(?:panic|fatal error): (?s:.*)|(.*\n?)`)
	// bystandersRE matches a fatal error with the stacks of all goroutines. Its capture group ends after the first stack.
	bystandersRE = regexp.MustCompile(`(?ms)^(fatal error: .*?\n\ngoroutine .*?\n)\ngoroutine .*`)
)

// readOutput reads what the process has printed.
func (e *Exit) readOutput(path string) {
	all := artifactsRE.ReplaceAllString(readEdges(path), "    artifacts: ")
	all = markedRE.ReplaceAllString(all, "")
	all = bystandersRE.ReplaceAllString(all, "$1")
	before, rest, _ := strings.Cut(all, beginMark)
	during, after, _ := strings.Cut(rest, endMark)

	e.Output = framingRE.ReplaceAllString(during, "")
	e.BriefOutput = shorten(framingRE.ReplaceAllString(withEndOfLog(during), ""))
	e.OtherOutput = shorten(framingRE.ReplaceAllString(before+after, ""))
}

// withEndOfLog leaves out all but the last logLines of what the code under test has printed.
func withEndOfLog(output string) string {
	var kept []string
	logged := 0
	for _, piece := range slices.Backward(pieceRE.FindAllStringSubmatch(output, -1)) {
		isLog := piece[1] != ""
		if isLog {
			logged++
		}
		if !isLog || logged <= logLines {
			kept = append(kept, piece[0])
		}
	}
	if logged > logLines {
		kept = append(kept, "(earlier lines left out; the run's own command shows them)\n")
	}
	slices.Reverse(kept)
	return strings.Join(kept, "")
}

// readEdges returns the first and the last edgeBytes of a file. It ignores errors, and returns what it could read.
func readEdges(path string) string {
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()

	size, _ := f.Seek(0, io.SeekEnd)
	head := io.NewSectionReader(f, 0, edgeBytes)
	tail := io.NewSectionReader(f, max(edgeBytes, size-edgeBytes), edgeBytes)
	content, _ := io.ReadAll(io.MultiReader(head, tail))
	return string(content)
}

func shorten(text string) string {
	lines := slices.Collect(strings.Lines(text))
	if len(lines) > 2*edgeLines {
		lines = slices.Replace(lines, edgeLines, len(lines)-edgeLines, "(lines left out)\n")
	}
	return strings.Join(lines, "")
}
