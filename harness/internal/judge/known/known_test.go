package known

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/record"
)

func TestLinesAcceptOnlyTheirFailures(t *testing.T) {
	failure := func(scenario, check, diagnosis, cause string) Failure {
		return Failure{record.Verdict{Oracle: check, Diagnosis: diagnosis}, scenario, cause}
	}
	failures := map[string]Failure{
		"run":         failure("calm", "freshness", "stale-watch", ""),
		"soak":        failure("", "freshness", "stale-watch", ""),
		"shrunk":      failure("", "freshness", "stale-watch", "Kill"),
		"honesty":     failure("", "honesty", "stale-watch", ""),
		"undiagnosed": failure("", "freshness", "", ""),
		"requirement": failure("hung-leader", "calm", "stale-watch", ""),
		"crash":       failure("", "no crash", "", "no fault"),
	}
	for line, want := range map[string][]string{
		"stale-watch":                     {"run", "soak", "shrunk", "honesty", "requirement"},
		"no-keepalive":                    nil,
		"no-keepalive, honesty":           {"honesty"},
		"freshness":                       {"run", "soak", "undiagnosed"},
		"freshness: stale-watch":          {"run", "soak", "shrunk"},
		"freshness: undiagnosed":          {"undiagnosed"},
		"freshness: Kill":                 {"shrunk"},
		"honesty: Kill":                   nil,
		"honesty: gone since":             nil,
		"no crash: no fault":              {"crash"},
		"no crash: undiagnosed":           {"crash"},
		"calm: stale-watch":               {"run"},
		"calm: leaks, freshness by 10.8s": {"run"},
		"hung-leader: calm":               {"requirement"},
	} {
		entries := Parse([]string{line})
		for _, e := range entries {
			require.NoError(t, e.Validate([]string{"calm", "hung-leader"}), line)
		}
		var got []string
		for name, f := range failures {
			if slices.ContainsFunc(entries, func(e Entry) bool { return e.Accepts(f) }) {
				got = append(got, name)
			}
		}
		require.ElementsMatch(t, want, got, line)
	}
}

func TestMisspeltNamesGetTheNearest(t *testing.T) {
	for line, want := range map[string]string{
		"stale-wach":                   `"stale-wach" names no failure; want a problem or a check; the nearest: stale-watch`,
		"Stale-Watch":                  "the nearest: stale-watch",
		"freshness: stale-wach":        `freshness: no problem is called "stale-wach"; the nearest: stale-watch`,
		"freshness:":                   `no problem is called ""`,
		"freshnes: Kill":               `no check is called "freshnes"; the nearest: freshness`,
		"freshnes: stale-watch":        "the nearest: freshness",
		"calm: one ownr":               `calm: no problem or check is called "one ownr"; the nearest: one owner`,
		"hung-leadr: honesty":          `no scenario is called "hung-leadr"; the nearest: hung-leader`,
		"stale-watch: it stays behind": "want only the problem's name, stale-watch",
	} {
		require.ErrorContains(t, Parse([]string{line})[0].Validate([]string{"calm", "hung-leader"}), want, line)
	}
	require.NoError(t, Entry{"last-night", "honesty"}.Validate(nil), "a schedule may have any name")
}
