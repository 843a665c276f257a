package cli

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
)

func TestEngineFlagsParseInAnyOrder(t *testing.T) {
	binary := filepath.Join(t.TempDir(), "not-here")
	for words, want := range map[string]string{
		"--engine process --etcd 3.5.21":  "process 3.5.21",
		"--etcd v3.5.21 --engine process": "process 3.5.21",
		"--etcd 3.5.21,3.6.17":            "process 3.5.21,3.6.17",
		"--etcd-binary /bin/sh":           "process /bin/sh",
		"--engine process":                "process",
		"":                                virtualName,
	} {
		cmd := newRun(catalogue())
		require.NoError(t, cmd.ParseFlags(strings.Fields(words)))
		require.Equal(t, want, cmd.Flag("engine").Value.String(), words)
	}
	for words, want := range map[string]string{
		"--engine virtual --etcd 3.5.21":  "--engine virtual runs the built-in etcd",
		"--etcd 3.5.21 --engine embedded": "any other etcd needs --engine process",
		"--etcd 3.4.23":                   "name a binary of it instead",
		"--etcd-binary " + binary:         "no such file",
	} {
		c := call(t.Context(), append([]string{"run", "calm"}, strings.Fields(words)...)...)
		require.Equal(t, exitUsage, c.code)
		require.Contains(t, c.stderr, want)
	}
}

func TestTableComparesEtcdVersions(t *testing.T) {
	var out bytes.Buffer
	of := func(scenario, engine string, outcome record.Outcome) *harness.Result {
		return &harness.Result{
			Scenario: scenario, Engine: engine, Outcome: outcome,
			Verdicts: []record.Verdict{{Check: "freshness", Outcome: outcome}},
		}
	}
	printer{}.print(&out, []*harness.Result{
		of("calm", "process 3.5.9", record.Passed), of("hung", "process 3.5.9", record.Failed),
		of("calm", "process 3.5.21", record.Passed), of("hung", "process 3.5.21", record.Passed),
	})
	table, _, _ := strings.Cut(out.String(), "\n\n")
	require.Equal(t, strings.Join([]string{
		"SCENARIO  process 3.5.9      process 3.5.21",
		"hung      FAILED: freshness  passed",
		"calm      passed             passed",
	}, "\n"), table)
}
