package procs

import (
	"net"
	"os"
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
