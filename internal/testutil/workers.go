package testutil

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// A process can execute only one run in virtual time at once. To use all processors, a test delegates itself to a worker. A worker is a
// child process of the test binary, which runs one test after another as -run would, and prints the outcome of each.

const (
	workerVariable = "STORMWATCH_TEST_WORKER"
	outcomeMark    = "\x00outcome: "
)

var (
	// idle has one entry for each worker process that is not running a test. The entry is nil if that worker has yet to be started. Without
	// workers, the channel itself is nil.
	idle chan *worker
	// firstSelected is the name of the first test that -run has selected.
	firstSelected atomic.Value
	anyFailed     atomic.Bool

	// In a worker, assigned is the name of the test to run, and outcome is how it ended.
	assigned, outcome string
)

// RunWithWorkers is m.Run for a package whose tests call [Delegated]. It uses no workers with -parallel 1, or for a profile or coverage.
func RunWithWorkers(m *testing.M) int {
	flag.Parse()
	if os.Getenv(workerVariable) != "" {
		return work(m)
	}
	profiles := []string{"cpuprofile", "memprofile", "blockprofile", "mutexprofile", "trace"}
	measured := testing.CoverMode() != "" || slices.ContainsFunc(profiles, func(name string) bool { return testFlag[string](name) != "" })
	count := min(runtime.GOMAXPROCS(0), MaxParallel())
	if measured || count == 1 {
		return m.Run()
	}
	idle = make(chan *worker, count)
	for range count {
		idle <- nil
	}
	code := m.Run()
	for range count {
		if w := <-idle; w != nil {
			// Ignore the worker's exit status, since the results of its tests have already been reported.
			_ = w.stop()
		}
	}
	return code
}

// MaxParallel returns the value of -parallel.
func MaxParallel() int { return testFlag[int]("parallel") }

func testFlag[T any](name string) T { return flag.Lookup("test." + name).Value.(flag.Getter).Get().(T) }

// Parallel is t.Parallel for a test whose subtests are [Delegated]. It does nothing if one of them may run in this process, since a run in
// virtual time needs a test that is not parallel.
func Parallel(t *testing.T) {
	if idle != nil && !mayIncludeFirstSelected(t) {
		t.Parallel()
	}
}

// mayIncludeFirstSelected reports whether the first test that -run selects is, or may yet be, a subtest of t.
func mayIncludeFirstSelected(t *testing.T) bool {
	if testFlag[string]("run") == "" {
		return false
	}

	first, known := firstSelected.Load().(string)
	return !known || strings.HasPrefix(first, t.Name()+"/")
}

// Delegated runs the calling test in a worker, in parallel with others, and gives t its output and outcome. The test must then return. The
// result is false if the test must run here: in the worker, and for the first test that -run selects, so that a debugger can follow it.
func Delegated(t *testing.T) bool {
	t.Helper()
	switch {
	case t.Name() == assigned:
		t.Cleanup(func() { outcome = outcomeOf(t) })
		return false
	case idle == nil:
		// In a worker, skip every test but the assigned one. The -run pattern for a subtest a/b also selects its parent a.
		return assigned != ""
	case testFlag[string]("run") != "" && (firstSelected.CompareAndSwap(nil, t.Name()) || firstSelected.Load() == t.Name()):
		return false
	}
	// Read STORMWATCH_TIER here too, because Go's test cache does not see that the worker reads it.
	selectedTier()
	t.Parallel()
	w := <-idle
	defer func() { idle <- w }()
	if testFlag[bool]("failfast") && anyFailed.Load() {
		t.Skip("-failfast: another test has failed")
	}
	t.Cleanup(func() { anyFailed.CompareAndSwap(false, t.Failed()) })
	var err error
	if w == nil {
		if w, err = startWorker(); err != nil {
			t.Fatalf("start a worker: %v", err)
		}
	}
	switch got := w.run(t); got {
	case "PASS":
	case "SKIP":
		t.SkipNow()
	case "FAIL":
		t.Fail()
	case "":
		t.Errorf("the worker ended during the test: %v", w.stop())
		w = nil
	default:
		t.Error(got)
	}
	return true
}

func outcomeOf(t *testing.T) string {
	switch {
	case t.Failed():
		return "FAIL"
	case t.Skipped():
		return "SKIP"
	}
	return "PASS"
}

type worker struct {
	process  *exec.Cmd
	requests io.WriteCloser
	output   *bufio.Reader
}

// request is the message that makes a worker process run one test.
type request struct {
	Test    string
	Timeout time.Duration // zero: none
}

// startWorker starts a worker with the flags of the package. It gets a lower priority, so that it does not stall tests in real time.
func startWorker() (*worker, error) {
	binary, err := os.Executable()
	if err != nil {
		return nil, err
	}
	args := []string{binary, "-test.v"}
	if nice, err := exec.LookPath("nice"); err == nil {
		args = slices.Insert(args, 0, nice, "-n", "5")
	}
	flag.Visit(func(f *flag.Flag) {
		if !strings.HasPrefix(f.Name, "test.") || f.Name == "test.short" || f.Name == "test.fullpath" {
			args = append(args, fmt.Sprintf("-%s=%s", f.Name, f.Value))
		}
	})
	w := &worker{process: exec.Command(args[0], args[1:]...)}
	w.process.Env = append(os.Environ(), workerVariable+"=yes", "GOMAXPROCS=1")
	if w.requests, err = w.process.StdinPipe(); err != nil {
		return nil, err
	}
	output, err := w.process.StdoutPipe()
	if err != nil {
		return nil, err
	}
	w.process.Stderr, w.output = w.process.Stdout, bufio.NewReader(output)
	if err := w.process.Start(); err != nil {
		return nil, err
	}
	return w, nil
}

// framing matches the lines that package testing prints around the output of a test. This process prints its own.
var framing = regexp.MustCompile(`^(=== [A-Z]+ | *--- (PASS|FAIL|SKIP): |(PASS|FAIL)\n)`)

// run runs a test, copies its output, and returns its outcome, which is empty if the worker has ended.
func (w *worker) run(t *testing.T) string {
	r := request{Test: t.Name()}
	if deadline, ok := t.Deadline(); ok {
		// Make the worker time out before this process, since its stack dump is the useful one.
		r.Timeout = max(time.Until(deadline)*9/10, 1)
	}
	// If this write fails, the worker has ended, and the loop below notices that.
	_ = json.NewEncoder(w.requests).Encode(r)
	for {
		line, err := w.output.ReadString('\n')
		if got, ok := strings.CutPrefix(line, outcomeMark); ok {
			return strings.TrimSpace(got)
		}
		if !framing.MatchString(line) {
			fmt.Fprint(t.Output(), strings.TrimPrefix(line, "    "))
		}
		if err != nil {
			return ""
		}
	}
}

func (w *worker) stop() error {
	_ = w.requests.Close() // the worker may have ended already
	return w.process.Wait()
}

// work runs the tests that the parent asks for. It exits as soon as its input ends, which also happens if the parent is killed.
func work(m *testing.M) int {
	requests := make(chan request)
	go func() {
		for input := json.NewDecoder(os.Stdin); ; {
			var r request
			if input.Decode(&r) != nil {
				os.Exit(0)
			}
			requests <- r
		}
	}()
	for {
		r := <-requests
		assigned, outcome = r.Test, "the worker did not find the test: its name must be the same in every process"
		pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(r.Test), "/", "$/^") + "$"
		if err := flag.CommandLine.Parse([]string{"-test.run", pattern, "-test.timeout", r.Timeout.String()}); err != nil {
			return 2
		}
		if m.Run() != 0 {
			outcome = "FAIL"
		}
		fmt.Println(outcomeMark + outcome)
	}
}
