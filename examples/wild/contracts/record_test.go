package contracts

import (
	"flag"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const trackRecord = "../README.md"

// matchesRecord runs the test in a child process, and compares its broken promises with the track record. If the flag -run names the test,
// as it does in the child, matchesRecord only returns false.
func matchesRecord(t *testing.T) bool {
	t.Helper()
	if strings.Contains(flag.Lookup("test.run").Value.String(), t.Name()) {
		return false
	}
	t.Parallel()

	page, err := os.ReadFile(trackRecord)
	require.NoError(t, err)
	row := regexp.MustCompile("`" + t.Name() + "` \\|([^|]*)\\|").FindStringSubmatch(string(page))
	require.NotNil(t, row, "%s has no row for this test", trackRecord)
	listed := submatches("`(.+?)`", row[1])
	always := submatches("[^(]`(\\S+?)`", row[1]) // The track record puts a promise in parentheses if it breaks only in some runs.

	output, err := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$").Output()
	if err != nil {
		requireOnlyStoppedClock(t, string(output))
	}
	broken := submatches(`(?m)^ +known  +(\S+)`, string(output))
	require.Subset(t, listed, broken, "the track record lacks a broken promise")
	require.Subset(t, broken, always, "a finding does not hold")
	return true
}

// requireOnlyStoppedClock requires that a test has failed only because a mutex stopped virtual time in some of its runs. That happens under
// plain go test with a library such as go-zero, and the other runs still confirm the track record.
func requireOnlyStoppedClock(t *testing.T, output string) {
	t.Helper()
	reasons := submatches(`(?m)^ +((?:broken  |contract: |etcdtest: ).*)`, output)
	require.NotEmpty(t, reasons, output)
	for _, reason := range reasons {
		require.Regexp(t, `^contract: not tested: .*a mutex has stopped the clock$`, reason, output)
	}
}

func submatches(pattern, text string) (all []string) {
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		all = append(all, match[1])
	}
	return all
}

func plainEntry(name, addr string) (key, value string) { return "/service/" + name, addr }

func hostsOf(endpoints []string) (hosts []string) {
	for _, endpoint := range endpoints {
		hosts = append(hosts, strings.TrimPrefix(endpoint, "http://"))
	}
	return hosts
}

// noError returns a stop function that calls each of the steps in order, and returns nil.
func noError(steps ...func()) func() error {
	return func() error {
		for _, step := range steps {
			step()
		}
		return nil
	}
}
