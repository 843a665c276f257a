//go:build unix

package proc

import (
	"net"
	"net/netip"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRefusingAddressIsReserved(t *testing.T) {
	address, err := RefusingAddress()
	require.NoError(t, err)

	_, err = net.Dial("tcp", address)
	require.ErrorIs(t, err, syscall.ECONNREFUSED)

	// net.Listen would set SO_REUSEADDR, which lets a socket share the port of a connection.
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	require.NoError(t, err)
	defer syscall.Close(socket)
	parsed := netip.MustParseAddrPort(address)
	err = syscall.Bind(socket, &syscall.SockaddrInet4{Addr: parsed.Addr().As4(), Port: int(parsed.Port())})
	require.ErrorIs(t, err, syscall.EADDRINUSE)
}
