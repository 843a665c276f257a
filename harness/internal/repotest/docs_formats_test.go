package repotest

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// The manual describes the fields that a script usually needs, and the other page describes the rest.
const (
	formatsPage      = "docs/reference/file-formats.md"
	otherFormatsPage = "harness/report/FORMATS.md"
)

// formatField is one JSON field, as a table in [formatsPage] or [otherFormatsPage] describes it.
type formatField struct {
	table, name string   // table is the anchor of the heading above the table
	kind        string   // string, number, boolean, list, map or object
	nullable    bool     // the documented type ends in "or null"
	inner       string   // the table that describes the nested object, if the documented type links to one
	usedIn      []string // the parent fields under which this field occurs; nil if it occurs under all
	meaning     string

	seenNull bool
}

func (f *formatField) String() string { return f.table + "." + f.name }

// formatFields holds the fields of all tables.
type formatFields []*formatField

func readFormatFields(t *testing.T) (fields formatFields) {
	t.Helper()
	link, punctuation := regexp.MustCompile(`#([\w-]+)\)`), regexp.MustCompile(`[^\w -]`)
	var table string
	var hasTypes bool
	for line := range strings.Lines(readRepoFile(t, formatsPage) + readRepoFile(t, otherFormatsPage)) {
		if strings.HasPrefix(line, "#") {
			table = strings.ReplaceAll(strings.ToLower(strings.TrimSpace(punctuation.ReplaceAllString(line, ""))), " ", "-")
		}
		hasTypes = strings.HasPrefix(line, "| field | type |") || hasTypes && strings.HasPrefix(line, "|")
		if !hasTypes || !strings.HasPrefix(line, "| `") {
			continue
		}

		cells := strings.Split(strings.Trim(line, "| \n"), " | ")
		row := formatField{
			table: table, kind: captures(t, `^\[?(string|number|boolean|list|map|object)\b`, cells[1])[0],
			nullable: strings.HasSuffix(cells[1], " or null"), meaning: cells[len(cells)-1],
		}
		if m := link.FindStringSubmatch(cells[1]); m != nil {
			row.inner = m[1]
		}
		if len(cells) == 4 && cells[2] != "most entries" {
			row.usedIn = strings.Split(cells[2], ", ")
		}
		for _, name := range captures(t, "`(\\w+)`", cells[0]) {
			f := row
			f.name = name
			fields = append(fields, &f)
		}
	}
	return fields
}

// requireDescribes fails the test unless the named tables of the documentation list every field of a JSON object, with the right type.
// parent is the name of the field that holds the object. A nested object is checked against the table that its documented type links to.
func (fields formatFields) requireDescribes(t *testing.T, object any, parent string, tables ...string) {
	t.Helper()
	require.IsType(t, map[string]any{}, object, parent)
	for name, value := range object.(map[string]any) {
		i := slices.IndexFunc(fields, func(f *formatField) bool {
			return f.name == name && slices.Contains(tables, f.table) && (f.usedIn == nil || slices.Contains(f.usedIn, parent))
		})
		require.GreaterOrEqual(t, i, 0, "the tables %v lack the field %s of %s", tables, name, parent)
		f := fields[i]
		if value == nil {
			require.True(t, f.nullable, "%v is null, but its type does not allow that", f)
			f.seenNull = true
			continue
		}

		examples := map[string]any{
			"string": "", "number": 0.0, "boolean": false, "list": []any{}, "map": map[string]any{}, "object": map[string]any{},
		}
		require.IsType(t, examples[f.kind], value, "%v", f)
		nested, isList := value.([]any)
		if !isList {
			nested = []any{value}
		}
		for _, element := range nested {
			_, isObject := element.(map[string]any)
			switch {
			case f.inner != "":
				fields.requireDescribes(t, element, name, f.inner)
			case name == "trials":
				fields.requireDescribes(t, element, name, tables...)
			case isObject:
				require.Equal(t, "map", f.kind, "the type of %v links to no table", f)
			}
		}
	}
}

func TestDocumentedFormatsMatchRealOutput(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	dir, fields := t.TempDir(), readFormatFields(t)
	run := func(wantCode int, args ...string) {
		t.Helper()
		output, code := runStormwatch(t, dir, nil, args...)
		require.Equal(t, wantCode, code, output)
	}
	read := func(file string) string {
		t.Helper()
		text, err := os.ReadFile(filepath.Join(dir, file))
		require.NoError(t, err)
		require.NotEmpty(t, text, file)
		return string(text)
	}
	checkObject := func(file, text string, tables ...string) (object map[string]any) {
		t.Helper()
		require.NoError(t, json.Unmarshal([]byte(text), &object), file)
		fields.requireDescribes(t, object, file, tables...)
		return object
	}
	checkLines := func(file string, tables ...string) (objects []map[string]any) {
		t.Helper()
		for line := range strings.Lines(read(file)) {
			objects = append(objects, checkObject(file, line, tables...))
		}
		return objects
	}

	// The view recovers in the first scenario, but not in the second. The third is skipped.
	writeFiles(t, dir, map[string]string{"known.txt": "stale-watch\nfalse-health\n"})
	run(0, "run", "leader-killed", "hung-leader-disk", "keepalive-dropped", "--manager", "naive", "--known", "known.txt",
		"--plain", "--workers", "1", "--json", "runs.json", "--record", "runs.record")
	short, full := checkLines("runs.json", "a-run", "fields-of---json"), checkLines("runs.record", "a-run", "fields-of---record")
	require.Subset(t, short[1], map[string]any{"recovery_ms": nil, "bound_ms": full[1]["bound_ms"], "known": true})
	require.Subset(t, short[2], map[string]any{"recovery_ms": nil, "bound_ms": nil})
	require.Equal(t, -1.0, full[1]["recovery_ms"])
	require.NotContains(t, full[2], "recovery_ms")
	require.NotContains(t, full[2], "bound_ms")

	// The scenario owner-blackholed has a lock and a second manager, so its output has fields that the runs above lack.
	run(1, "run", "owner-blackholed", "--manager", "ignores-session-done", "--plain", "--json", "lock.json", "--record", "lock.record")
	checkLines("lock.json", "a-run", "fields-of---json")
	checkLines("lock.record", "a-run", "fields-of---record")

	// With seed 2 a view recovers too late, so the summary of the soak has quantiles that are null.
	run(1, "soak", "--manager", "naive", "--seeds", "2-2", "--plain", "--explain=false", "--out", "soak", "--json", "summary.json")
	checkLines("soak/runs.jsonl", "soak-results")
	checkObject("soak.json", read("soak/soak.json"), "a-soaks-parameters")
	checkObject("summary.json", read("summary.json"), "a-soaks-summary")
	// Only stale-watch is listed as known, and the run of seed 2 always has the problem false-health too, so merge exits with status 1.
	// Whether the run has further problems depends on the order of goroutines.
	writeFiles(t, dir, map[string]string{"known.txt": "stale-watch\n"})
	run(1, "merge", "soak", "--known", "known.txt", "--json", "merged.json")
	merged := checkObject("merged.json", read("merged.json"), "a-soaks-summary")
	require.NotContains(t, slices.Collect(maps.Values(merged)), nil, "with --known, the summary itself has no null field")

	run(0, "bench", "--manager", "naive", "--case", "leader-killed", "--runs", "1", "--sweep", "election=1s", "--json", "bench.json")
	checkLines("bench.json", "bench-results")
	run(3, "bench", "--manager", "naive", "--case", "leader-killed", "--runs", "1", "--limit", "1ms", "--json", "unmeasured.json")
	checkLines("unmeasured.json", "bench-results")

	run(0, "shrink", "cluster alpha 3; watch alpha/leader; 0s for 15s HangDisk(alpha/leader)", "--manager", "naive", "--plain",
		"--tries", "1", "--out", "failures", "--json", "shrunk.json")
	checkObject("shrunk.json", read("shrunk.json"), "shrink-results")

	for _, f := range fields {
		// The field "cause" of shrink is exempt, because no run that is quick enough for this test makes it null.
		if f.nullable && !f.seenNull && f.String() != "shrink-results.cause" {
			t.Errorf("%v is said to be null at times, but was null in no output", f)
		}
	}
}

// Some JSON fields appear only for an external program, a job or a rare failure, so the output of quick runs lacks them. This test
// therefore compares the documented fields with the JSON tags in the source.
func TestDocumentedFormatsHaveAllFields(t *testing.T) {
	var source strings.Builder
	for _, file := range []string{
		"result.go", "record/verdict.go", "record/requests.go", "internal/judge/harm.go", "report/run.go", "report/managed.go",
		"report/effects.go", "internal/search/soak/line.go", "internal/search/soak/summary.go", "internal/search/soak/params.go",
		"internal/judge/check/margins.go", "internal/search/shrink/json.go", "bench/series.go", "internal/model/clause/clause.go",
	} {
		source.WriteString(readRepoFile(t, "harness/"+file))
	}
	tags := captures(t, `json:"(\w+)`, source.String())

	var documented []string
	for _, f := range readFormatFields(t) {
		documented = append(documented, f.name)
		if f.name == "others" {
			for field := range reflect.TypeFor[report.Managed]().Fields() {
				name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
				require.Contains(t, f.meaning, "`"+name+"`", "each other client has this field")
			}
		}
	}
	slices.Sort(tags)
	slices.Sort(documented)
	require.ElementsMatch(t, slices.Compact(tags), slices.Compact(documented))
}
