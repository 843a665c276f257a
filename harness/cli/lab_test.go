package cli

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/config"
	"github.com/stormwatch/stormwatch/harness/cli/internal/keys"
	"github.com/stormwatch/stormwatch/internal/proc"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// syncBuffer collects the output of a command. A test may read it while the command is still writing.
type syncBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (s *syncBuffer) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(b)
}

func (s *syncBuffer) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}

// runningLab is a lab command that runs alongside a test.
type runningLab struct {
	stdout, stderr syncBuffer
	code           int
	done           chan struct{}
}

// labsStarted counts the attempts to start a lab. The count selects the port, so that labs in parallel tests use different ports.
var labsStarted atomic.Int32

// startLab starts a lab on free ports, and waits for the expected output. Cancelling ctx stops it.
func startLab(ctx context.Context, t *testing.T, ready string, args ...string) *runningLab {
	const taken = "address already in use"
	for range 45 {
		port := 24100 + int(labsStarted.Add(1))%45*20
		s := &runningLab{done: make(chan struct{})}
		go func() {
			defer close(s.done)
			s.code = Execute(ctx, catalogue(), append([]string{"lab", "--port", strconv.Itoa(port)}, args...), &s.stdout, &s.stderr)
		}()
		for !strings.Contains(s.stderr.String(), ready) {
			select {
			case <-s.done:
			case <-time.After(10 * time.Millisecond):
				continue
			}
			break
		}
		if !strings.Contains(s.stderr.String(), taken) {
			return s
		}
		<-s.done
	}
	t.Fatal("all ports are taken")
	return nil
}

func TestLabFaultHealAndVerdict(t *testing.T) {
	testutil.SkipIfShort(t)
	dir := t.TempDir()
	schedule, kept, token := filepath.Join(dir, "done.txt"), filepath.Join(dir, "runs.jsonl"), filepath.Join(dir, "token")
	outcome := filepath.Join(dir, "outcome.json")
	require.NoError(t, os.WriteFile(token, []byte("\xef\xbb\xbfsixteen-or-longer\r\n"), 0o600))
	ctx, end := context.WithCancel(t.Context())
	defer end()
	s := startLab(ctx, t, "The client has joined.", "--manager", "polling", "--clusters", "alpha", "--schedule", schedule, "--record", kept,
		"--token-file", token,
		"--json", outcome, "--seed", "0")
	page := regexp.MustCompile(`(?m)^page (http://127\.0\.0\.1:\d+)$`).FindStringSubmatch(s.stdout.String())
	require.Len(t, page, 2, "%s%s", &s.stdout, &s.stderr)
	require.NotContains(t, s.stdout.String()+s.stderr.String(), "sixteen-or-longer", "only its file has the token")
	require.Regexp(t, `(?m)^alpha http://127\.0\.0\.1:\d+,http://127\.0\.0\.1:\d+,http://127\.0\.0\.1:\d+$`, s.stdout.String())

	c := call(t.Context(), "fault", "Blackhole(alpha/watched)", "--addr", page[1])
	require.Equal(t, exitUsage, c.code)
	require.Contains(t, c.stderr, "present the token")
	c = call(t.Context(), "fault", "Blackhole(alpha/watched)", "--addr", page[1], "--token-file", token)
	require.Equal(t, exitPassed, c.code, c.stderr)
	require.Regexp(t, `\Ainjected Blackhole\(alpha/m\d\)\n\z`, c.stdout)
	injected := strings.TrimPrefix(strings.TrimSpace(c.stdout), "injected ")
	t.Setenv(envLabToken, "sixteen-or-longer")
	c = call(t.Context(), "fault", "Blackhull(alpha/m1)", "--addr", page[1])
	require.Equal(t, exitUsage, c.code)
	require.Contains(t, c.stderr, "the nearest: Blackhole")
	c = call(t.Context(), "heal", "Freeze(alpha/m1)", "--addr", page[1])
	require.Equal(t, exitUsage, c.code)
	require.Contains(t, c.stderr, "no such fault is in force")
	c = call(t.Context(), "heal", injected, "--addr", strings.TrimPrefix(page[1], "http://"))
	require.Equal(t, callResult{exitPassed, "healed " + injected + "\n", ""}, c)
	// That fault was healed before the client's next poll. A session passes only if some fault has hit the client.
	c = call(t.Context(), "fault", "Restart(alpha/leader)", "--addr", page[1])
	require.Equal(t, exitPassed, c.code, c.stderr)

	end()
	<-s.done
	require.Equal(t, exitPassed, s.code, "%s%s", &s.stdout, &s.stderr)
	require.Contains(t, s.stdout.String(), "the manager polling: passed\n")
	done, err := os.ReadFile(schedule)
	require.NoError(t, err)
	require.Regexp(t, `(?m)^manager polling$`, string(done))
	require.Regexp(t, `(?m)^seed 0$`, string(done))
	require.Regexp(t, `(?m)^\S+ for \S+ Blackhole\(alpha/(leader|watched)\)$`, string(done))
	c = call(t.Context(), "replay", schedule, "--plain")
	require.Equal(t, exitPassed, c.code, "what was done runs again, in virtual time: %s%s", c.stdout, c.stderr)
	runs, err := readAllRuns(kept)
	require.NoError(t, err)
	require.Len(t, runs, 1)
	require.Equal(t, string(done), runs[0].Schedule)
	written, err := os.ReadFile(outcome)
	require.NoError(t, err)
	require.Contains(t, string(written), `"manager":"polling"`)
	require.Contains(t, string(written), `"outcome":"passed"`)
	require.Equal(t, string(done), scheduleOfJSON(t, string(written)))
	require.Regexp(t, `(?m)^workload counters$`, string(done))
}

func TestLabWithoutClientSavesOnlyChosenWorkload(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	for _, chosen := range []string{"", "counters"} {
		file := filepath.Join(t.TempDir(), "done.txt")
		ctx, end := context.WithCancel(t.Context())
		s := startLab(ctx, t, "Ctrl-C ends", "--clusters", "alpha", "--members", "1", "--schedule", file, "--workload", chosen)
		end()
		<-s.done

		saved, err := os.ReadFile(file)
		require.NoError(t, err, s.stderr.String())
		require.Contains(t, string(saved), "cluster alpha 1\n")
		require.Equal(t, chosen != "", strings.Contains(string(saved), "workload "+chosen), "%s", saved)
	}
}

func TestLabWritesCustomKeys(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	ctx, end := context.WithCancel(t.Context())
	defer end()
	s := startLab(ctx, t, "Ctrl-C ends", "--clusters", "alpha", "--members", "1", "--write", "/app/limit={n}")
	endpoint := regexp.MustCompile(`(?m)^alpha (http://\S+)$`).FindStringSubmatch(s.stdout.String())[1]
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}})
	require.NoError(t, err)
	defer client.Close()
	require.Eventually(t, func() bool {
		read, err := client.Get(ctx, "/app/limit")
		return err == nil && read.Count == 1
	}, 30*time.Second, 100*time.Millisecond)
	end()
	<-s.done
}

func TestLabUsageErrors(t *testing.T) {
	short := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(short, []byte("short"), 0o600))
	for want, args := range map[string][]string{
		"want exec or --manager":                   {"--stale-leader", "--view", "http://" + refusingAddress(t) + "/"},
		"want --members 3 or 5":                    {"--stale-leader", "--members", "1"},
		"no manager is called":                     {"--manager", "polling-twice"},
		"[manager view]":                           {"--manager", "polling", "--view", "http://" + refusingAddress(t) + "/"},
		"want a URL such as http://127.0.0.1:8080": {"--view", "127.0.0.1:8080"},
		"want one word of at least 16 characters":  {"--token-file", short},
		"want a port":                              {"--port", "0"},
		"want at most 65515":                       {"--port", "65530"},
		"want HOST:PORT":                           {"--listen", "everywhere"},
		"cannot be combined with --manager":        {"--manager", "polling", "--write", "/limit={n}"},
		"--check needs --exec":                     {"--check", "true"},
		"want 1, 3 or 5":                           {"--members", "2", "--port", "25100"},
		"two clusters are called":                  {"--clusters", "alpha,alpha", "--port", "25100"},
		"cannot be run with the workload":          {"--workload", "none", "--port", "25100"},
	} {
		c := call(t.Context(), append([]string{"lab"}, args...)...)
		require.Equal(t, exitUsage, c.code, "%v: %s", args, c.stderr)
		require.Contains(t, c.stderr, want)
	}
	c := call(t.Context(), "heal", "--addr", refusingAddress(t))
	require.Equal(t, exitUsage, c.code)
	require.Contains(t, c.stderr, "no lab answers at http://"+refusingAddress(t))
}

func TestLabViewDefaultsToTheProgramsWorkload(t *testing.T) {
	builtIn, usual := &harness.Workload{Name: "built-in"}, &harness.Workload{Name: "usual"}
	c := Catalogue{Candidates: []harness.Candidate{{Workloads: []*harness.Workload{builtIn, usual}}}, Workloads: []*harness.Workload{usual}}
	c.keys = &keys.Loader{}
	a := labFlags{port: 1, running: &config.Program{Exec: harness.Exec{View: "http://127.0.0.1:8080/view"}}}
	o, err := a.options(c)
	require.NoError(t, err)
	require.Equal(t, []*harness.Workload{usual, builtIn}, o.Workloads)
}

func TestLabOutlivesDeletedWorkloadKey(t *testing.T) {
	testutil.SkipIfShort(t)
	ctx, end := context.WithCancel(t.Context())
	defer end()
	s := startLab(ctx, t, "The client has joined.", "--manager", "polling", "--clusters", "alpha", "--members", "1",
		"--schedule", filepath.Join(t.TempDir(), "done.txt"))
	client, err := clientv3.New(clientv3.Config{Endpoints: strings.Fields(s.stdout.String())[1:2]})
	require.NoError(t, err)
	defer client.Close()
	<-client.Watch(ctx, "/counters/one", clientv3.WithRev(1)) // wait until the key exists
	_, err = client.Delete(ctx, "/counters/one")
	require.NoError(t, err)

	const cause = "another client has changed "
	hasNote := func() bool { return strings.Contains(s.stderr.String(), "note: "+cause) }
	require.Eventually(t, hasNote, 10*time.Second, 10*time.Millisecond)
	c := call(ctx, "fault", "Blackhole(alpha/m1)", "--addr", strings.Fields(s.stdout.String())[3])
	require.Equal(t, exitPassed, c.code, "the lab still runs: %s", c.stderr)

	end()
	<-s.done
	require.Contains(t, s.stdout.String(), "the manager polling: not judged\n")
	require.NotContains(t, s.stdout.String(), "of the workload, ended", "the stopped writer has not ended the run")
	require.Equal(t, 1, strings.Count(s.stderr.String(), "note: "+cause))
}

// refusingAddress returns an address that this process has reserved, and at which nothing listens.
func refusingAddress(t testing.TB) string {
	t.Helper()
	address, err := proc.RefusingAddress()
	require.NoError(t, err)
	return address
}

func TestLabPutsTheClientOnAStaleLeader(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	saved := filepath.Join(t.TempDir(), "steps.txt")
	s := startLab(ctx, t, "for the verdict.", "--stale-leader", "--manager", "watching", "--schedule", saved)
	match := regexp.MustCompile(`The client has (\S+) to`).FindStringSubmatch(s.stderr.String())
	require.NotNil(t, match, s.stderr.String())
	bound, err := time.ParseDuration(match[1])
	require.NoError(t, err)

	time.Sleep(bound + 2*time.Second)
	stop()
	<-s.done
	require.Regexp(t, `(?s)watch alpha/leader.*HangDisk\(alpha/(leader|watched)\)`, readText(t, saved))
	if s.code == exitNotJudged && strings.Contains(s.stdout.String(), "stalled") {
		t.Skipf("the machine has stalled: %s", s.stdout.String())
	}
	require.Equal(t, exitFailed, s.code, s.stdout.String())
	require.Contains(t, s.stdout.String(), "stale-watch")
}
