package proc

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPeerPIDFindsDialingProcess(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	dialed, err := net.Dial("tcp", listener.Addr().String())
	require.NoError(t, err)
	accepted, err := listener.Accept()
	require.NoError(t, err)
	defer accepted.Close()
	t.Log("the kernel's direct answer:", inodeOf(dialed.LocalAddr().(*net.TCPAddr), dialed.RemoteAddr().(*net.TCPAddr)))
	require.Equal(t, os.Getpid(), PeerPID(accepted, []int{os.Getppid()}))
	require.NoError(t, dialed.Close())
	require.Zero(t, PeerPID(accepted, nil))
}

func TestDescendantsIncludeGrandchildren(t *testing.T) {
	if _, err := os.Stat(fmt.Sprintf("/proc/self/task/%d/children", os.Getpid())); err != nil {
		t.Skip("this kernel does not list children:", err)
	}
	shell := exec.Command("sh", "-c", `sh -c 'echo $$; read line'; true`)
	in, err := shell.StdinPipe()
	require.NoError(t, err)
	out, err := shell.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, shell.Start())
	var grandchild int
	_, err = fmt.Fscan(out, &grandchild)
	require.NoError(t, err)
	require.Equal(t, []int{shell.Process.Pid, grandchild}, descendants(os.Getpid()))
	require.NoError(t, errors.Join(in.Close(), shell.Wait()))
}
