package proc

import (
	"encoding/binary"
	"net"

	"golang.org/x/sys/unix"
)

// inodeOf returns the inode of a TCP socket, or zero if the lookup fails. It uses sock_diag(7). The tables in /proc have the same data, but
// take long to read on a machine with thousands of sockets.
func inodeOf(local, remote *net.TCPAddr) uint32 {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return 0
	}
	defer unix.Close(fd)
	var request struct { // nlmsghdr and inet_diag_req_v2
		Header           unix.NlMsghdr
		Family, Protocol uint8
		_                [6]byte
		Ports            [4]byte
		Local, Remote    [16]byte
		_                uint32
		Cookie           int64
	}
	request.Header = unix.NlMsghdr{Len: uint32(binary.Size(request)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST}
	request.Family, request.Protocol, request.Cookie = unix.AF_INET, unix.IPPROTO_TCP, -1
	binary.BigEndian.PutUint32(request.Ports[:], uint32(local.Port)<<16|uint32(remote.Port))
	copy(request.Local[:], local.IP.To4())
	copy(request.Remote[:], remote.IP.To4())
	message, _ := binary.Append(nil, binary.NativeEndian, request) // cannot fail for a struct of fixed size
	if _, err := unix.Write(fd, message); err != nil {
		return 0
	}
	const kind, inode = 4, unix.SizeofNlMsghdr + 68 // offsets in nlmsghdr and inet_diag_msg
	answer := make([]byte, 1024)
	_, _, err = unix.Recvfrom(fd, answer, unix.MSG_DONTWAIT)
	if err != nil || binary.NativeEndian.Uint16(answer[kind:]) != unix.SOCK_DIAG_BY_FAMILY {
		return 0
	}
	return binary.NativeEndian.Uint32(answer[inode:])
}
