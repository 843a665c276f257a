// Package procs finds the process at the other end of a connection on loopback. It needs Linux's /proc, and finds nothing without it.
package procs

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Socket returns the name under which /proc shows the socket that made an accepted connection; empty if it is gone.
func Socket(accepted net.Conn) string {
	if n := inodeOf(accepted.RemoteAddr().(*net.TCPAddr), accepted.LocalAddr().(*net.TCPAddr)); n != 0 {
		return fmt.Sprintf("socket:[%d]", n)
	}
	const local, remote, inode = 1, 2, 9 // columns
	is := func(column string, a net.Addr) bool {
		return strings.HasSuffix(column, fmt.Sprintf(":%04X", a.(*net.TCPAddr).Port))
	}
	for _, file := range []string{"/proc/self/net/tcp", "/proc/self/net/tcp6"} { // Java and gRPC's C core use IPv6 sockets for IPv4 too
		table, _ := os.ReadFile(file)
		for line := range strings.Lines(string(table)) {
			c := strings.Fields(line)
			if len(c) > inode && c[inode] != "0" && is(c[local], accepted.RemoteAddr()) && is(c[remote], accepted.LocalAddr()) {
				return "socket:[" + c[inode] + "]"
			}
		}
	}
	return ""
}

// HasSocket reports whether a process has a socket open.
func HasSocket(pid int, socket string) bool {
	dir := fmt.Sprintf("/proc/%d/fd", pid)
	files, _ := os.ReadDir(dir) // none if the process has ended
	return slices.ContainsFunc(files, func(f os.DirEntry) bool {
		to, err := os.Readlink(filepath.Join(dir, f.Name()))
		return err == nil && to == socket
	})
}

// PeerPID returns the id of the process that made an accepted connection; zero if it is unknown. It tries the likely processes first.
func PeerPID(accepted net.Conn, likely []int) int {
	socket := Socket(accepted)
	if i := slices.IndexFunc(likely, func(pid int) bool { return HasSocket(pid, socket) }); i >= 0 {
		return likely[i]
	}
	all, _ := os.ReadDir("/proc")
	for _, entry := range slices.Backward(all) { // it is usually one of the newest
		if pid, err := strconv.Atoi(entry.Name()); err == nil && socket != "" && HasSocket(pid, socket) {
			return pid
		}
	}
	return 0
}

// IsRunning reports whether a process is still running.
func IsRunning(pid int) bool {
	_, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid))
	return err == nil
}
