package testutil

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var (
	sample = flag.String("sample", "", "the subtests of TestSample, each named after what it does")
	pipe   = flag.String("pipe", "", "a named pipe that the subtest hangs of TestSample keeps open")
)

func TestMain(m *testing.M) { os.Exit(RunWithWorkers(m)) }

// TestSample is what the other tests run in a child process.
func TestSample(t *testing.T) {
	Parallel(t)
	for name := range strings.FieldsSeq(*sample) {
		t.Run(name, func(t *testing.T) {
			if Delegated(t) {
				return
			}
			t.Logf("%s: worker %v, short %v", name, assigned != "", testing.Short())
			switch name {
			case "fails":
				t.Error("it is wrong")
			case "skips":
				t.Skip("it cannot")
			case "panics":
				panic("it is broken")
			case "hangs":
				if open, err := os.OpenFile(*pipe, os.O_WRONLY, 0); err == nil {
					defer open.Close()
					fmt.Fprintln(open, "hanging")
				}
				time.Sleep(time.Hour)
			}
		})
	}
}

func sampleCommand(t *testing.T, subtests string, args ...string) *exec.Cmd {
	if testing.CoverMode() != "" {
		t.Skip("there are no workers while coverage is measured")
	}
	args = append(args, "-test.v", "-test.skip=Worker|Tier|Imports|Missing", "-sample="+subtests)
	c := exec.CommandContext(t.Context(), os.Args[0], args...)
	c.Env = append(os.Environ(), "GOMAXPROCS=2")
	return c
}

func TestWorkersReportLikeOrdinaryTests(t *testing.T) {
	for _, c := range []struct {
		name, subtests, args string
		fails                bool
		want                 []string
	}{
		{
			"passes -short to the workers and reports repeated and unusual subtest names",
			"a a a/(b)", "-test.short", false,
			[]string{`a: worker true, short true`, `PASS: TestSample/a#01`, `\(b\): worker true`},
		},
		{
			"reports a failure in a worker with its line and still runs the next subtest",
			"fails a", "", true,
			[]string{`workers_test.go:\d+: it is wrong`, `FAIL: TestSample/fails`, `PASS: TestSample/a`},
		},
		{"reports a skip in a worker with its reason", "skips", "", false, []string{`it cannot`, `SKIP: TestSample/skips`}},
		{
			"reports panics in workers as failures and still runs the last subtest",
			"panics panics panics a", "", true,
			[]string{`panic: it is broken`, `FAIL: TestSample/panics#02`, `PASS: TestSample/a`},
		},
		{
			"runs the only subtest that -run selects without a worker",
			"a b", "-test.run=Sample/b -test.count=2", false,
			[]string{`(?s)b: worker false.*b: worker false`},
		},
		{
			"runs the first subtest that -run selects without a worker and the second in a worker",
			"a b", "-test.run=Sample", false,
			[]string{`a: worker false`, `b: worker true`},
		},
		{"uses no workers with -parallel=1", "a b", "-test.parallel=1", false, []string{`a: worker false`, `b: worker false`}},
		{
			"skips the remaining subtests after a failure with -failfast",
			"fails fails fails", "-test.failfast", true,
			[]string{`SKIP: TestSample/fails`},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			output, err := sampleCommand(t, c.subtests, strings.Fields(c.args)...).CombinedOutput()
			require.Equal(t, c.fails, err != nil, "%v: %s", err, output)
			for _, want := range c.want {
				require.Regexp(t, want, string(output))
			}
			require.Len(t, regexp.MustCompile(`(?m)^ *(PASS|FAIL)$`).FindAll(output, -1), 1, "%s", output)
		})
	}
}

func TestWorkerEndsWithItsParent(t *testing.T) {
	path := t.TempDir() + "/pipe"
	if err := exec.Command("mkfifo", path).Run(); err != nil {
		t.Skip("no named pipes:", err)
	}
	parent := sampleCommand(t, "hangs", "-pipe="+path)
	require.NoError(t, parent.Start())
	open, err := os.Open(path)
	require.NoError(t, err)
	defer open.Close()
	fromWorker := bufio.NewReader(open)
	_, err = fromWorker.ReadString('\n')
	require.NoError(t, err)

	require.NoError(t, parent.Process.Kill())
	require.Error(t, parent.Wait())
	_ = open.SetReadDeadline(time.Now().Add(Timeout)) // not every system has deadlines for a named pipe
	_, err = fromWorker.ReadByte()
	require.ErrorIs(t, err, io.EOF)
}
