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
)

var (
	// framingRE matches what package testing adds to a test's output: marked lines, the marks around errors, and indentation.
	framingRE = regexp.MustCompile(`(?m)\x16.*\n|^\x0f?    |[\x0e\x0f]`)
	// bystandersRE matches a crash with all stacks. The group is the part up to the end of the first.
	bystandersRE = regexp.MustCompile(`(?ms)^(fatal error: .*?\n\ngoroutine .*?\n)\ngoroutine .*`)
)

// readOutput returns what a process has printed during its run, and the rest.
func readOutput(path string) (during, other string) {
	all := framingRE.ReplaceAllString(readEdges(path), "")
	all = bystandersRE.ReplaceAllString(all, "$1")
	before, rest, _ := strings.Cut(all, beginMark)
	during, after, _ := strings.Cut(rest, endMark)
	return shorten(during), shorten(before + after)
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
