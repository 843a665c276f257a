package repotest

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/client/observe"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/report/lanes"
	"github.com/stormwatch/stormwatch/harness/internal/search/soak"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

// captures returns the first group of every match, and fails if there is no match.
func captures(t *testing.T, pattern, text string) []string {
	t.Helper()
	var list []string
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		list = append(list, m[1])
	}
	require.NotEmpty(t, list, "nothing matches %s", pattern)
	return list
}

// readUnwrapped returns a page as one line with single spaces.
func readUnwrapped(t *testing.T, page string) string {
	t.Helper()
	return strings.Join(strings.Fields(readRepoFile(t, page)), " ")
}

// Every word that a document sets in code font, such as a scenario, a field, a Go name or an environment variable, must occur in the
// repository's source.
func TestDocumentedNamesOccurInTheSource(t *testing.T) {
	// These names belong to other software.
	const foreign = "setvbuf sudo integration CLOCK_BOOTTIME RenewDeadline generateName Cond create_revision kubernetes-server " +
		"LookupSRV SIGURG NOT_SERVING AutoSyncInterval Dockerfile cert-manager LeaderElector reconcilePods CacheDelegator " +
		"GuaranteedUpdate GRPC_GO_LOG_SEVERITY_LEVEL ETCD_VERIFY"
	source := strings.Join([]string{
		goSource(t), readRepoFile(t, "deploy/soak-job.yaml"), readRepoFile(t, ".github/workflows/soak.yaml"),
		readRepoFile(t, "Makefile"),
		foreign,
	}, " ")
	known := map[string]bool{}
	separates := func(r rune) bool { return r != '-' && r != '_' && !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	for word := range strings.FieldsFuncSeq(source, separates) {
		known[word] = true
	}
	for broken := range rule.Failures {
		known[rule.Name(broken)] = true
	}
	name := regexp.MustCompile(`^[A-Za-z][\w.-]+$`)
	for _, page := range append([]string{"CHANGELOG.md"}, documents...) {
		for line := range strings.Lines(readRepoFile(t, page)) {
			for _, m := range inlineCode.FindAllStringSubmatch(line, -1) {
				if isAboutRemoval(page, m[1]) {
					continue
				}
				parts := strings.Split(strings.TrimPrefix(m[1], "stormwatch_"), ".")
				if name.MatchString(m[1]) && slices.ContainsFunc(parts, func(part string) bool { return !known[part] }) {
					t.Errorf("%s mentions %s, which the source does not", page, m[1])
				}
			}
		}
	}
}

func TestDocumentedMetricsAreComplete(t *testing.T) {
	require.ElementsMatch(t, captures(t, `metric\("(\w+)"`, readRepoFile(t, "harness/cli/internal/attend/metrics.go")),
		captures(t, "\\| `stormwatch_(\\w+)`", readRepoFile(t, "deploy/README.md")))
}

// Producing the documented output of "stormwatch attend" would take five minutes of real time. So the test builds only the first sentence
// of that output, from a handwritten verdict, and compares it with the document.
func TestDocumentedOutputOfAttendMatches(t *testing.T) {
	all := blocks(t, "deploy/README.md")
	sample := all[slices.IndexFunc(all, func(b block) bool { return strings.Contains(b.text, " was silent ") })]
	tried := record.Verdict{Check: "load", Outcome: record.Passed, Evidence: "etcd-2 was silent for 4m58s"}
	sample.requirePrinted(t, lanes.Sentence(report.Run{Engine: "external", Outcome: record.Passed, Verdicts: []record.Verdict{tried}}))
}

// isAboutRemoval reports whether name is a folder or a Go name of an older release, and page is the changelog.
func isAboutRemoval(page, name string) bool {
	removed := []string{
		"manager/failover", "manager/guard", "manager/tiproxy", "manager/tiproxy/config", "examples/proxy", "Hedged", "scenarios.Hedged",
		"harness/oracle", "harness/soak", "harness/point", "harness/schedule/draw", "fakes/owners", "fakes/shapes", "fakes/documents",
	}
	return page == "CHANGELOG.md" && slices.Contains(removed, name)
}

func TestDocumentedPathsAndTestsExist(t *testing.T) {
	source := goSource(t)
	path := regexp.MustCompile(`^(\.ci|\.github|cmd/stormwatch|deploy|docs|examples|fakes|harness|internal|manager|scenarios)/[\w./-]+$`)
	test := regexp.MustCompile(`^Test[A-Z]\w+$`)
	for _, page := range append([]string{"CHANGELOG.md", "scenarios/README.md"}, documents...) {
		for line := range strings.Lines(readRepoFile(t, page)) {
			for _, m := range inlineCode.FindAllStringSubmatch(line, -1) {
				if isAboutRemoval(page, m[1]) {
					continue
				}
				_, err := os.Stat(filepath.Join(root, m[1]))
				isGoSource := strings.HasPrefix(m[1], "internal/runtime/") // a file of Go itself, which the replay build patches
				if path.MatchString(m[1]) && !isGoSource && err != nil ||
					test.MatchString(m[1]) && !strings.Contains(source, "func "+m[1]+"(") {
					t.Errorf("%s mentions %s, which does not exist", page, m[1])
				}
			}
		}
	}
}

func TestDocumentedSchedulesAreCompleteAndParse(t *testing.T) {
	const page = "docs/reference/schedules.md"
	want := captures(t, `func \((?:\w+ )?(\w+)\) begin\(`, readRepoFile(t, "harness/schedule/action.go"))
	// A schedule has no word Inject, because it injects a fault by naming the fault.
	want = slices.DeleteFunc(want, func(step string) bool { return step == "Inject" })
	for _, f := range fault.All() {
		want = append(want, f.Name)
	}
	firstColumn := strings.Join(captures(t, `(?m)^\|([^|]+)\|`, readRepoFile(t, page)), "")
	require.ElementsMatch(t, want, captures(t, "`(\\w+)\\(", firstColumn))
	for _, b := range blocks(t, page) {
		if b.language == "text" {
			_, err := schedule.Parse(b.text)
			require.NoError(t, err, b)
		}
	}
}

func TestDocumentedJSONSamplesMatchTheFormats(t *testing.T) {
	samples := slices.DeleteFunc(slices.Concat(blocks(t, "deploy/README.md"), blocks(t, formatsPage), blocks(t, otherFormatsPage)),
		func(b block) bool { return b.language != "json" })
	// formats has the Go type of each JSON sample, in the order of the samples in the documents. For an unexported type, it has the file
	// that declares the type instead.
	formats := []any{
		&observe.Report{}, &report.Run{}, &report.Run{}, &soak.Line{}, "harness/internal/search/shrink/json.go", "harness/bench/series.go",
	}
	require.Len(t, samples, len(formats))
	for i, b := range samples {
		require.True(t, json.Valid([]byte(b.text)), b)
		if file, ok := formats[i].(string); ok {
			source := readRepoFile(t, file)
			require.Subset(t, captures(t, `json:"(\w+)`, source), captures(t, `"(\w+)":`, b.text), b)
			require.Contains(t, source, captures(t, `"format":("[^"]+")`, b.text)[0], b)
			continue
		}
		decoder := json.NewDecoder(strings.NewReader(b.text))
		decoder.DisallowUnknownFields()
		require.NoError(t, decoder.Decode(formats[i]), b)
	}
	_, err := report.Read(strings.NewReader(samples[2].text))
	require.NoError(t, err)
}
