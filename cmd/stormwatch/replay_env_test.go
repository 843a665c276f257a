package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/scenarios"
)

var drawn = flag.Int("drawn", 0, "how many drawn schedules to replay in differing surroundings")

// asCommand is the environment variable that makes the test binary act as stormwatch.
const asCommand = "STORMWATCH_TEST_AS_COMMAND"

// A random schedule's timeline must not depend on the binary's path, the working, temporary or home directory, the environment, or the
// machine's load. make test-replay-soak runs this test.
func TestADrawnScheduleReplaysInAnyEnvironment(t *testing.T) {
	needReplayBuild(t)
	m := scenarios.Managers()[0]
	var workloads []string
	for _, w := range m.Workloads {
		workloads = append(workloads, w.Name)
	}
	places := make([]processEnv, *repeats)
	for i := range places {
		places[i] = newProcessEnv(t, i)
	}
	for seed := *firstSeed; seed < *firstSeed+uint64(*drawn); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s := schedule.Draw(seed, schedule.Space{Workloads: workloads})
			args := []string{
				"try", s.Line(), "--manager", m.Name, "--workload", cmp.Or(s.Run.Workload, workloads[0]), "--seed", fmt.Sprint(seed),
				"--json", "-", "--transcript=full",
			}
			timelines := make([]timeline, len(places))
			var running errgroup.Group
			running.SetLimit(runtime.GOMAXPROCS(0) + 1) // one run more than there are processors, so that the runs compete for them
			for i, place := range places {
				running.Go(func() (err error) {
					timelines[i], err = place.run(args)
					return err
				})
			}
			require.NoError(t, running.Wait())
			for i, other := range timelines[1:] {
				if timelines[0].digest != other.digest {
					require.Equal(t, timelines[0].transcript, other.transcript, "place %d", i+1)
					require.Equal(t, timelines[0].digest, other.digest, "place %d: %s", i+1, s.Line())
				}
			}
		})
	}
}

// timeline holds the digest and the transcript of the events of one run.
type timeline struct{ digest, transcript string }

// processEnv describes the environment of a process.
type processEnv struct {
	words []string // the start of the command line: the binary, and in some cases nice before it
	dir   string
	env   []string
}

// newProcessEnv returns an environment in which every user- or machine-specific setting depends on i.
func newProcessEnv(t *testing.T, i int) processEnv {
	t.Helper()
	root := t.TempDir()
	deep := filepath.Join(root, strings.Repeat("a-long-name/", i*i%17))
	home, temporary := filepath.Join(deep, "home"), filepath.Join(deep, strings.Repeat("t", 1+i*7%60))
	for _, dir := range []string{home, temporary} {
		require.NoError(t, os.MkdirAll(dir, 0o755))
	}
	self, err := os.Executable()
	require.NoError(t, err)
	binary := filepath.Join(deep, strings.Repeat("b", 1+i*5%90))
	// The binary is a hard link, because a symbolic link would not change the path that the process sees as its own.
	require.NoError(t, os.Link(self, binary))
	s := processEnv{
		words: []string{binary}, dir: deep,
		env: []string{asCommand + "=yes", "PATH=" + os.Getenv("PATH"), "HOME=" + home, "TMPDIR=" + temporary},
	}
	for k := range i * 13 % 40 {
		s.env = append(s.env, fmt.Sprintf("VARIABLE_%d=%s", k, strings.Repeat("v", i*k*29%3000)))
	}
	switch i % 4 {
	case 1:
		s.env = append(s.env, "LANG=de_DE.UTF-8", "TZ=Asia/Shanghai", "GOGC=50", "GOMAXPROCS=7")
	case 2:
		s.env = append(s.env, "GOTRACEBACK=all", "TZ=", "GOMEMLIMIT=512MiB")
	case 3:
		s.words = append([]string{"nice", "-n", "10"}, s.words...)
	}
	return s
}

// run runs stormwatch with args in the environment e, and returns the timeline of the run.
func (e processEnv) run(args []string) (timeline, error) {
	words := append(append([]string(nil), e.words...), args...)
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Dir, cmd.Env = e.dir, e.env
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	// A run in which the manager fails still has a timeline, so a nonzero exit status is not an error here.
	failed := cmd.Run()
	var r result
	if err := json.Unmarshal(stdout.Bytes(), &r); err != nil {
		return timeline{}, fmt.Errorf("%w (%v): %s", err, failed, stderr.String())
	}
	if r.Outcome == "not judged" {
		return timeline{}, fmt.Errorf("not judged: %s", stderr.String())
	}
	_, transcript, _ := strings.Cut(stderr.String(), r.Digest+"\n")
	transcript, _, _ = strings.Cut(transcript, "\nSCENARIO ")
	return timeline{r.Digest, transcript}, nil
}
