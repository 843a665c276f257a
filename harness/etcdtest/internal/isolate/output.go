package isolate

import (
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
)

// A loop that logs can write gigabytes. So we read only edgeBytes at each end of the output, and show only edgeLines at each end of a part.
const (
	edgeBytes = 4 << 20
	edgeLines = 250
	// logLines is how much of its log a failed run shows within a search.
	logLines = 15
)

var (
	// markedRE matches the lines of package testing, and framingRE what it adds to a test's own: marks around errors, and indentation.
	markedRE  = regexp.MustCompile(`\x16.*\n`)
	framingRE = regexp.MustCompile(`(?m)^\x0f?    |[\x0e\x0f]`)
	// artifactsRE matches the line of package testing that has a test's folder for artifacts, whose name is random.
	artifactsRE = regexp.MustCompile(`\x16=== ARTIFACTS \S+ `)
	// pieceRE matches a line of the test's own, a report of the race detector, a crash, or else, as its group, any other line.
	pieceRE = regexp.MustCompile(`(?m)^\x0f?    .*\n|^={18}\n(?s:.*?)={18}\n|^(?:panic|fatal error): (?s:.*)|(.*\n?)`)
	// bystandersRE matches a crash with all stacks. The group is the part up to the end of the first.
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

// readEdges returns as much of both ends of a file as it can read.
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
