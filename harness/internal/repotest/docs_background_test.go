package repotest

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

// background holds the commands of a documentation page that keep running in the background: "stormwatch lab" and the lab's clients.
// Outside the nightly tier (-all) they use free ports, because the documented ports may be taken.
type background struct {
	programs []*backgroundCommand
	port     int // replaces the lab's documented port; zero until allocatePorts is called
	view     int // replaces viewPort
}

// labPort is the first port of a lab in the documents.
const labPort = 23790

// viewPort is the port on which the example managers in the documents serve their view. In the nightly tier (-all), a second program may
// use the next port.
const viewPort = 8080

// The labs that these tests start use ports from firstPort up to portLimit. That range lies above the ports of proc.FreePorts, and below
// the ephemeral ports.
const (
	firstPort    = 30000
	portLimit    = 32768
	portsPerLab  = 21              // the ports of two clusters and of the lab's web page
	portsPerPage = portsPerLab + 1 // a documentation page needs a lab's ports and one port for a manager's view
	portBlocks   = (portLimit - firstPort) / portsPerPage
)

// blocksTried counts the blocks of ports that have been tried, so that each documentation page gets its own block. Checking for free ports
// is not enough, because a block may belong to a page whose lab is not listening yet.
var blocksTried atomic.Int32

var portPattern = regexp.MustCompile(`(127\.0\.0\.1:|--port )(\d+)`)

// remapPorts returns the command line with the documented ports replaced by free ones.
func (b *background) remapPorts(t *testing.T, line string) string {
	t.Helper()
	return portPattern.ReplaceAllStringFunc(line, func(match string) string {
		m := portPattern.FindStringSubmatch(match)
		port, err := strconv.Atoi(m[2])
		require.NoError(t, err)
		switch {
		case port == viewPort:
			b.allocatePorts(t)
			return m[1] + strconv.Itoa(b.view)
		case port >= labPort && port < labPort+portsPerLab:
			b.allocatePorts(t)
			return m[1] + strconv.Itoa(port-labPort+b.port)
		}
		return match
	})
}

// documentedPorts is locked while the test of one page uses the ports that the documents name, so that the pages take turns.
var documentedPorts sync.Mutex

// allocatePorts chooses the ports for the page's lab and view, unless they are already chosen.
func (b *background) allocatePorts(t *testing.T) {
	t.Helper()
	if b.port > 0 {
		return
	}
	if testutil.IsNightly() {
		documentedPorts.Lock()
		b.port, b.view = labPort, viewPort
		require.True(t, portsFree(b.port, portsPerLab) && portsFree(b.view, 2), "a port from %d or from %d on is taken", b.view, b.port)
		return
	}
	for range portBlocks {
		block := int(blocksTried.Add(1)) % portBlocks
		first := firstPort + block*portsPerPage
		if portsFree(first, portsPerPage) {
			b.port, b.view = first, first+portsPerLab
			return
		}
	}
	t.Fatalf("all ports from %d to %d are taken", firstPort, portLimit)
}

// portsFree reports whether the n ports that start at first are all free.
func portsFree(first, n int) bool {
	for port := first; port < first+n; port++ {
		l, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
		if err != nil {
			return false
		}
		_ = l.Close()
	}
	return true
}

// environment returns the variable with the lab's address, which "stormwatch fault" and "stormwatch heal" need if the lab is not on its
// default port.
func (b *background) environment() []string {
	if b.port == 0 || testutil.IsNightly() {
		return nil
	}
	return []string{fmt.Sprintf("STORMWATCH_LAB=http://127.0.0.1:%d", b.port)}
}

// usesCluster matches the commands that connect to a running cluster.
var usesCluster = regexp.MustCompile(`--endpoints |^ENDPOINT=`)

// requireLab fails if a command needs a cluster, and the page has not started one.
func (b *background) requireLab(t *testing.T, command string) {
	t.Helper()
	require.False(t, usesCluster.MatchString(command) && len(b.programs) == 0, "start a lab before %s", command)
}

// backgroundCommand is a command that runs until Ctrl-C.
type backgroundCommand struct {
	command      *exec.Cmd
	lab          bool
	awaitsClient bool // the command is a lab that waits for a client to join
	output       outputFile
	done         chan struct{}
}

// start starts a background command, and returns its output once the command is ready. A lab is ready when its web page responds, and a
// client is ready when it has joined the lab. Starting a lab stops all earlier background commands.
func (b *background) start(t *testing.T, dir, program string, words []string) string {
	t.Helper()
	b.allocatePorts(t)
	p := &backgroundCommand{lab: words[0] == "lab", awaitsClient: slices.Contains(words, "--view"), done: make(chan struct{})}
	if p.lab {
		b.stop(t)
	}
	if p.lab && !testutil.IsNightly() {
		words = append(words, "--port", strconv.Itoa(b.port))
	}
	environment := os.Environ()
	if program != "" {
		self, err := os.Executable()
		require.NoError(t, err)
		words, environment = append([]string{self}, words...), append(environment, asCommand+"=yes")
	} else if _, err := exec.LookPath(words[0]); err != nil {
		t.Skipf("%s is not installed, so the rest of the document is not followed: %v", words[0], err)
	}
	p.command = exec.Command(words[0], words[1:]...)
	p.command.Dir, p.command.Env = dir, environment
	// A command line with "--" starts another program. It gets its own process group, so that kill reaches that program too.
	p.command.SysProcAttr = &syscall.SysProcAttr{Setpgid: slices.Contains(words, "--")}
	file, err := os.CreateTemp(t.TempDir(), "printed")
	require.NoError(t, err)
	p.output = outputFile{file}
	p.command.Stdout, p.command.Stderr = file, file
	require.NoError(t, p.command.Start())
	require.NoError(t, file.Close()) // the command has its own descriptor of the file
	go func() {
		defer close(p.done)
		_ = p.command.Wait() // stop checks the lab's exit status
	}()
	b.programs = append(b.programs, p)
	if p.lab {
		p.await(t, "Ctrl-C ends the session", p.output)
		answer, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/api/state", b.port))
		require.NoError(t, err, p.output)
		require.NoError(t, answer.Body.Close())
		require.Equal(t, http.StatusOK, answer.StatusCode)
	} else if b.programs[0].awaitsClient {
		p.await(t, "The client has joined.", b.programs[0].output)
	}
	return p.output.String()
}

// await waits until a text has been printed.
func (c *backgroundCommand) await(t *testing.T, want string, in fmt.Stringer) {
	t.Helper()
	timeout := time.After(time.Minute)
	ticker := time.NewTicker(10 * time.Millisecond)
	defer ticker.Stop()
	for !strings.Contains(in.String(), want) {
		select {
		case <-ticker.C:
		case <-c.done:
			require.Contains(t, in.String(), want, "%v has ended: %s", c.command.Args, c.output)
			return
		case <-timeout:
			require.FailNow(t, "late", "%v: %q was not printed in a minute: %s", c.command.Args, want, c.output)
		}
	}
}

// stop interrupts the lab, and then kills the lab's clients. The lab must exit, and must print verdicts if it had a client. stop does not
// wait for a view to go stale, so it does not check what the verdicts are; other tests do.
func (b *background) stop(t *testing.T) {
	t.Helper()
	if len(b.programs) == 0 {
		return
	}
	p := b.programs[0]
	_ = p.command.Process.Signal(os.Interrupt) // fails only if the lab has already exited
	select {
	case <-p.done:
	case <-time.After(time.Minute):
		require.FailNow(t, "late", "%v did not end in a minute: %s", p.command.Args, p.output)
	}
	if p.awaitsClient || slices.Contains(p.command.Args, "--manager") {
		require.NotEqual(t, 2, p.command.ProcessState.ExitCode(), p.output)
		require.Contains(t, p.output.String(), "\nfreshness ")
	} else {
		require.Zero(t, p.command.ProcessState.ExitCode(), p.output)
		require.Contains(t, p.output.String(), "Nothing was judged: ")
	}
	b.kill()
}

// kill stops the background commands that are still running.
func (b *background) kill() {
	for _, p := range b.programs {
		select {
		case <-p.done:
		default:
			_ = syscall.Kill(-p.command.Process.Pid, syscall.SIGKILL) // fails harmlessly if the command has no process group of its own
			_ = p.command.Process.Kill()
			<-p.done
		}
	}
	b.programs = nil
}

// close stops the background commands that a failed test has left, and releases the ports.
func (b *background) close() {
	b.kill()
	if testutil.IsNightly() && b.port > 0 {
		documentedPorts.Unlock()
	}
}

// outputFile is the file that a command prints to. It may be read while the command runs.
type outputFile struct{ *os.File }

func (f outputFile) String() string {
	text, err := os.ReadFile(f.Name())
	if err != nil {
		return err.Error()
	}
	return string(text)
}

func TestPagesGetSeparatePorts(t *testing.T) {
	if testutil.IsNightly() {
		t.Skip("with -all, the pages take turns on the documented ports")
	}

	var first, second background
	first.allocatePorts(t)
	second.allocatePorts(t)
	require.NotEqual(t, first.port, second.port)
}
