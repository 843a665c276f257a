package repotest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/cli"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/internal/report/lanes"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

// The tests in this file compare the generated parts of the documentation with the code. With -update, which make docs passes, they rewrite
// those parts.

const scenariosIntroduction = `# Scenarios

Each scenario puts your client through one kind of failure, usually taken from a real incident. ` + "`stormwatch run NAME`" + ` runs it.
` + "`stormwatch list`" + ` describes each in a sentence, and ` + "`stormwatch explain NAME`" + ` gives the incident, the faults, the
limits and their reasons, and how the built-in clients do. The [source](../../scenarios) of a scenario is about ten lines.
[Incidents](../../scenarios/README.md) lists the production failures that they reproduce.

The *watched* member is the etcd member that serves the client's watch. The *owner* is the client that holds a lock or leadership.

| theme | scenarios |
| --- | --- |
`

func TestGeneratedScenarioIndexMatchesCatalogue(t *testing.T) {
	// The catalogue is ordered by theme, so each heading is keyed by its theme's first scenario.
	headings := map[string]string{
		"leader-moved":               "Leader changes",
		"hung-leader-disk":           "Disks and storage",
		"member-frozen":              "Network",
		"progress-dropped":           "Watches",
		"quiet-minutes":              "Quiet clusters",
		"registration-lease-lost":    "Leases and registration",
		"owner-blackholed":           "Locks and competing clients",
		"owner-suspended":            "Faults in your own process",
		"api-server-hung":            "Kubernetes API servers",
		"cluster-removed-under-load": "Reloads and shutdown",
		"repeated-reloads":           "Leaks and backoff",
		"one-cluster-dies-of-many":   "Multiple clusters",
		"member-added-under-watch":   "Membership changes",
		"certificate-rotated":        "Certificates and authentication",
		"large-prefixes":             "Many keys",
		"request-faults":             "[Single requests](schedules.md#faults-at-single-requests)",
	}
	all := scenarios.All()
	require.Contains(t, headings, all[0].Name, "the first scenario needs a heading")
	var rows []string
	for _, s := range all {
		if heading, ok := headings[s.Name]; ok {
			rows = append(rows, fmt.Sprintf("| %s | `%s`", heading, s.Name))
			delete(headings, s.Name)
		} else {
			rows[len(rows)-1] += ", `" + s.Name + "`"
		}
	}
	index := bytes.NewBufferString(scenariosIntroduction + strings.Join(rows, " |\n") + " |\n")
	require.Empty(t, headings, "these scenarios are not in the catalogue")
	updateFile(t, "docs/reference/scenarios.md", index.Bytes())
	require.Equal(t, index.String(), readRepoFile(t, "docs/reference/scenarios.md"), "run make docs to regenerate it")
}

const (
	fixesPage       = "docs/reference/fixes.md"
	explanationsDir = "harness/internal/judge/diagnosis/explain"
)

// explanations returns the paths of the files whose texts "stormwatch explain" prints for the problems.
func explanations(t *testing.T) (names []string) {
	t.Helper()
	files, err := os.ReadDir(filepath.Join(root, explanationsDir))
	require.NoError(t, err)
	for _, f := range files {
		names = append(names, explanationsDir+"/"+f.Name())
	}
	return names
}

func TestPathsInExplanationsExist(t *testing.T) {
	var all strings.Builder
	for _, name := range explanations(t) {
		all.WriteString(readUnwrapped(t, name))
	}
	for _, path := range captures(t, "`([^`]+)` in Stormwatch's repository", all.String()) {
		_, err := os.Stat(filepath.Join(root, path))
		require.NoError(t, err)
	}
}

const fixesIntroduction = `# Problems and fixes

When a run fails and Stormwatch recognizes the mistake in your client, it names that mistake as a *problem*, such as stale-watch.
` + "`stormwatch explain NAME`" + ` prints the problem's cause, and the fix for each client library.
The names in the table link to the same texts.

Your client may stay on a member that hangs or is cut off, although another member is healthy. In that case, the run also suggests
[HAProxy](../stale-leader.md#haproxy), which needs no change to your code. HAProxy does not help if a watch goes silent on a healthy member.

The fixes give settings for clientv3 3.7, etcdctl 3.4, jetcd as of June 2026, Python's etcd3 0.12 and etcd3gw 2.0, Node's etcd3 1.1, Rust's
etcd-client 0.19, client-go 0.37 and controller-runtime 0.25. [Tests](../../examples/settings) run the settings for clientv3, etcdctl,
Python, Node and the JSON API. The settings for the other libraries come from reading their source, and have not been run.
Two fixes are also available as complete programs: [a checked watch](../stale-leader.md#checked-watch) and
[a lock with a deadline](../../examples/programs/README.md#lock-with-a-deadline).

| problem | mistake |
| --- | --- |
`

func TestGeneratedFixesMatchExplain(t *testing.T) {
	output := func(args ...string) string {
		var out, errs strings.Builder
		require.Zero(t, cli.Execute(t.Context(), catalogue(), args, &out, &errs), errs.String())
		return out.String()
	}
	page := bytes.NewBufferString(fixesIntroduction)
	for line := range strings.Lines(output("list", "--problems", "--json", "-")) {
		var p struct{ Name, Summary string }
		require.NoError(t, json.Unmarshal([]byte(line), &p))
		require.NotContains(t, output("list", "--json", "-"), `"`+p.Name+`"`, "a scenario has the name of a problem")
		fmt.Fprintf(page, "| <a id=%q></a>[`%[1]s`](../../%[2]s/%[1]s.md) | %[3]s |\n", p.Name, explanationsDir, p.Summary)
	}
	updateFile(t, fixesPage, page.Bytes())
	require.Equal(t, page.String(), readRepoFile(t, fixesPage), "run make docs to regenerate it")
}

const failpointsPage = "docs/reference/failpoints.md"

func TestGeneratedFailpointListMatchesCode(t *testing.T) {
	const head = "| point | decisions | evaluated |\n| --- | --- | --- |\n"
	// Some failpoints have a suffix in their name, such as /PEER. For each suffix, examples lists enough real values to cover every
	// decision (such as a delay or a drop) that the failpoint supports.
	suffixes := map[string]string{"peer-send": "/PEER", "peer-recv": "/PEER", "unary": "/METHOD", "request": "/N/KIND"}
	examples := map[string][]string{"": {""}, "/PEER": {"/m2"}, "/METHOD": {"/Txn"}, "/N/KIND": {"/1/Put", "/1/Watch"}}
	table := bytes.NewBufferString(head)
	names := captures(t, `(?s)// The fault points\..*?const \((.*?)\n\)`, readRepoFile(t, "harness/internal/inject/point/point.go"))[0]
	declarations := regexp.MustCompile(`(?s)// \w+ is evaluated (.*?)\n\t\w+ (?:Name )?= "([\w-]+)"`).FindAllStringSubmatch(names, -1)
	require.Len(t, declarations, strings.Count(names, ` = "`), `the comment of each point must say when it "is evaluated"`)
	for _, m := range declarations {
		when, name := strings.ReplaceAll(m[1], "\n\t// ", " "), m[2]
		var kinds []string
		for _, example := range examples[suffixes[name]] {
			for _, k := range point.Name(name + example).Kinds() {
				if !slices.Contains(kinds, k.String()) {
					kinds = append(kinds, k.String())
				}
			}
		}
		require.NotEmpty(t, kinds, name)
		fmt.Fprintf(table, "| `%s%s` | %s | %s |\n", name, suffixes[name], strings.Join(kinds, ", "), when)
	}
	page := regexp.MustCompile(regexp.QuoteMeta(head)+`(\|.*\n)*`).ReplaceAllLiteralString(readRepoFile(t, failpointsPage), table.String())
	updateFile(t, failpointsPage, []byte(page))
	require.Contains(t, readRepoFile(t, failpointsPage), table.String()+"\n", "run make docs to regenerate it")
}

// The README's picture shows a run in which a plain watch stays on a leader with a hung disk. The members involved are random, so the test
// looks for key texts in the picture instead of comparing it byte for byte.
func TestGeneratedReadmePictureMatchesScenario(t *testing.T) {
	testutil.SkipIfShort(t)
	const name = "docs/page-hung-leader.svg"
	kept := filepath.Join(t.TempDir(), "runs.jsonl")
	var printed bytes.Buffer
	args := []string{"run", "hung-leader-disk", "--manager", "naive", "--workload", "services", "--brief", "--record", kept}
	require.Equal(t, 1, cli.Execute(t.Context(), catalogue(), args, &printed, &printed), printed.String())
	file, err := os.Open(kept)
	require.NoError(t, err)
	defer file.Close()
	runs, err := report.Read(file)
	require.NoError(t, err)
	require.Len(t, runs, 1)
	o := lanes.Options{Standalone: true}
	if _, to, ok := lanes.Focus(runs[0]); ok {
		o.To = to // the picture begins at 0 s, because the client sends its requests only at its start
	}
	var picture bytes.Buffer
	require.NoError(t, lanes.Draw(&picture, runs[0], o))
	picture.WriteString("\n")
	updateFile(t, name, picture.Bytes())
	for _, picture := range []string{picture.String(), readRepoFile(t, name)} {
		require.Less(t, len(picture), 150_000)
		for _, text := range []string{
			"hung, still believes it leads", "stuck for ", "sent ▼", "✗ freshness", `<path class="over"`,
			"“up to date”", ">requests<",
		} {
			require.Contains(t, picture, text, "run make docs to redraw it")
		}
	}
}

// updateFile writes a documentation file if -update is set.
func updateFile(t *testing.T, name string, text []byte) {
	t.Helper()
	if *update {
		require.NoError(t, os.WriteFile(filepath.Join(root, name), text, 0o644))
	}
}
