//go:build unix

package haproxy

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness/internal/client/wire"
	"github.com/stormwatch/stormwatch/internal/proc"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestShippedFileIsValid(t *testing.T) {
	out, err := exec.Command(testutil.NeedTool(t, "haproxy"), "-c", "-f", "haproxy.cfg").CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.NotContains(t, string(out), "WARNING")
}

func TestMissingBinaryNamesThePackages(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	_, err := Find()
	require.ErrorContains(t, err, "apt-get install haproxy")
	require.ErrorContains(t, err, "brew install haproxy")
}

func TestConfigHasEachMemberOnce(t *testing.T) {
	text := config(Options{Port: 1, CheckPort: 2, Members: []Member{{"m2", "t2", "c2"}, {"m10", "t10", "c10"}}})
	require.Contains(t, text, "  server m2 t2 send-proxy\n  server m10 t10 send-proxy\n\n")
	require.Equal(t, 2, strings.Count(text, "  server m2 c2\n  server m10 c10\n"))
	require.Equal(t, 2, strings.Count(text, "{ path /m10 }"))
	require.NotContains(t, text, "192.0.2.")
}

// These are the states that a fake etcd member reports to the health checks of HAProxy.
const (
	ready int32 = iota
	unready
	dead
)

// fakeMember is a fake etcd member. It answers health checks according to its state, and answers each line from a client with its own name.
type fakeMember struct {
	Member
	state, checks atomic.Int32
}

func newFakeMember(t *testing.T, name string) *fakeMember {
	m := &fakeMember{}
	checks := listen(t)
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		if wire.Caller(stream.Context()) > 0 {
			t.Error("a check counts as a request of the program")
		}
		if m.state.Load() == unready {
			return rpctypes.ErrGRPCNoLeader
		}
		return nil
	}))
	go func() { _ = server.Serve(checkListener{checks, m}) }()
	t.Cleanup(server.Stop)

	traffic := listen(t)
	go func() {
		for c, err := traffic.Accept(); err == nil; c, err = traffic.Accept() {
			go func() {
				defer c.Close()
				for lines := bufio.NewScanner(c); lines.Scan(); {
					if !strings.HasPrefix(lines.Text(), "PROXY") {
						fmt.Fprint(c, name)
					}
				}
			}()
		}
	}()
	m.Member = Member{name, traffic.Addr().String(), checks.Addr().String()}
	return m
}

// checkListener counts HAProxy's health checks of a member. While the member is dead, it closes their connections.
type checkListener struct {
	net.Listener
	member *fakeMember
}

func (l checkListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}

	l.member.checks.Add(1)
	if l.member.state.Load() == dead {
		_ = c.Close()
	}

	return c, nil
}

func listen(t *testing.T) net.Listener {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// memberOf returns the name of the member that answers on a connection, or "" if the connection is closed.
func memberOf(c net.Conn) string {
	name := make([]byte, 2)
	fmt.Fprintln(c)
	n, _ := io.ReadFull(c, name)
	return string(name[:n])
}

// startWith starts HAProxy in front of two fake members, and returns a function that connects to it.
func startWith(t *testing.T) (m1, m2 *fakeMember, dial func() net.Conn) {
	m1, m2 = newFakeMember(t, "m1"), newFakeMember(t, "m2")
	// The directory will hold a Unix socket, whose path must be shorter than that of t.TempDir.
	dir, err := os.MkdirTemp("/tmp", "")
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	ports, err := proc.FreePorts(2)
	require.NoError(t, err)
	p, err := Start(t.Context(), Options{
		Dir: dir, Port: ports[0], CheckPort: ports[1], Members: []Member{m1.Member, m2.Member}, OnChange: func(string, bool) {},
	})
	require.NoError(t, err)
	t.Cleanup(p.Kill)
	return m1, m2, func() net.Conn {
		c, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", ports[0]))
		require.NoError(t, err)
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
}

// awaitChecks blocks until HAProxy has made n more health checks of the member.
func (m *fakeMember) awaitChecks(t *testing.T, n int32) {
	want := m.checks.Load() + n
	require.Eventually(t, func() bool { return m.checks.Load() >= want }, time.Minute, 10*time.Millisecond)
}

func TestConnectionMovesOnlyToABetterMember(t *testing.T) {
	testutil.SkipIfShort(t)
	testutil.NeedTool(t, "haproxy")
	// These are durations, counted in health checks. HAProxy checks a failing member three or four times a second.
	const blip, lasting = 3, 18
	for name, test := range map[string]struct {
		m1, m2, checks int32
		moves          bool
	}{
		"leaves an unready member when another member is ready":               {unready, ready, lasting, true},
		"leaves a dead member for one that is alive but unready":              {dead, unready, lasting, true},
		"stays on an unready member when the other is unready too":            {unready, unready, lasting, false},
		"stays on an unready member when the other is dead":                   {unready, dead, lasting, false},
		"stays on a dead member when the other is dead too":                   {dead, dead, lasting, false},
		"stays on a member that is unready only as briefly as in an election": {unready, ready, blip, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m1, m2, dial := startWith(t)
			open := dial()
			require.Equal(t, "m1", memberOf(open))
			// Let m1 pass a few health checks first. Right after its start, HAProxy drops a member after a single failed check.
			m1.awaitChecks(t, 4)
			m1.state.Store(test.m1)
			m2.state.Store(test.m2)
			m1.awaitChecks(t, test.checks)
			if test.moves {
				require.Eventually(t, func() bool { return memberOf(open) == "" }, time.Minute, 10*time.Millisecond)
				require.Equal(t, []string{"m2", "m2"}, []string{memberOf(dial()), memberOf(dial())})
				return
			}
			require.Equal(t, "m1", memberOf(open))
			require.Contains(t, []string{memberOf(dial()), memberOf(dial())}, "m1")
		})
	}
}
