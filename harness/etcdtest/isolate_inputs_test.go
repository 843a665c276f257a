package etcdtest_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// go test reuses a cached pass unless a file or variable in the log of -test.testlogfile has changed. So that log must also list what the
// child processes of Isolate have read.
func TestIsolatedInputsReachTheTestCache(t *testing.T) {
	testutil.SkipIfShort(t)
	if isChild() {
		etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
			_ = os.Getenv("SHOP_REGION")
			_, _ = os.ReadFile("chaos.go")
			_, _ = os.ReadFile("missing.txt")
			_, _ = os.Stat("explore.go")
			readOnce(t, etcd)
			if etcd.Faulted() {
				t.Chdir("contract")
				_, _ = os.ReadFile("lock.go")
				_, _ = os.ReadDir("../internal")
			}
		}, isolated)
		return
	}

	log := filepath.Join(t.TempDir(), "inputs")
	require.Contains(t, runChild(t, t.Name(), "-test.testlogfile="+log), "3 runs passed")
	inputs := strings.ReplaceAll(string(must(os.ReadFile(log))), must(os.Getwd())+"/", "")
	require.Subset(t, strings.Split(inputs, "\n"), []string{
		"getenv SHOP_REGION", "open chaos.go", "stat missing.txt", "stat explore.go", "open contract/lock.go", "open internal",
	})
}

func TestIsolateAcceptsTheFlagsOfFuzzing(t *testing.T) {
	testutil.SkipIfShort(t)
	if isChild() {
		etcdtest.Chaos(t, readOnce, isolated)
		return
	}
	output := runChild(t, t.Name(), "-test.fuzztime=1s", "-test.fuzzminimizetime=5x", "-test.benchtime=5x")
	require.Regexp(t, `(?s)3 runs passed.*\nPASS`, output)
}

func TestIsolatedRunsKeepTheirArtifacts(t *testing.T) {
	testutil.SkipIfShort(t)
	if isChild() {
		etcdtest.Chaos(t, func(t *testing.T, _ *etcdtest.Cluster) {
			require.NoError(t, os.WriteFile(filepath.Join(t.ArtifactDir(), "dump"), nil, 0o600))
			t.Fail()
		}, isolated)
		return
	}

	dir := t.TempDir()
	output := runChild(t, t.Name(), "-test.artifacts", "-test.outputdir="+dir)
	match := regexp.MustCompile(`artifacts: (` + regexp.QuoteMeta(dir) + `.*)`).FindStringSubmatch(output)
	require.NotNil(t, match, output)
	require.FileExists(t, filepath.Join(match[1], "dump"))
}
