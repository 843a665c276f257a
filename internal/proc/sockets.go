package proc

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// This file finds the process at the other end of a connection on loopback. It needs Linux's /proc, and finds nothing without it.

// Socket returns the name under which /proc shows the client's end of an accepted connection, such as "socket:[1234]". It returns "" if
// that socket is gone.
func Socket(accepted net.Conn) string {
	if n := inodeOf(accepted.RemoteAddr().(*net.TCPAddr), accepted.LocalAddr().(*net.TCPAddr)); n != 0 {
		return fmt.Sprintf("socket:[%d]", n)
	}
	const local, remote, inode = 1, 2, 9 // columns of /proc/net/tcp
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

// PeerPID returns the id of the process that made an accepted connection; zero if it is unknown. It tries the likely processes first, and
// then the descendants of this one. On a busy machine, a search of all processes takes longer than a client waits for its answer.
func PeerPID(accepted net.Conn, likely []int) int {
	socket := Socket(accepted)
	if socket == "" {
		return 0
	}
	for _, candidates := range []func() []int{
		func() []int { return likely },
		func() []int { return descendants(os.Getpid()) },
		all,
	} {
		// Search backwards, since the peer is usually one of the newest processes.
		for _, pid := range slices.Backward(candidates()) {
			if HasSocket(pid, socket) {
				return pid
			}
		}
	}
	return 0
}

// descendants returns the ids of all descendants of a process, each parent before its children.
func descendants(pid int) (pids []int) {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	for _, list := range lists {
		text, _ := os.ReadFile(list) // empty if the thread has ended
		for field := range strings.FieldsSeq(string(text)) {
			if child, err := strconv.Atoi(field); err == nil {
				pids = append(append(pids, child), descendants(child)...)
			}
		}
	}
	return pids
}

// all returns every process, in the order of their ids.
func all() (pids []int) {
	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		if pid, err := strconv.Atoi(entry.Name()); err == nil {
			pids = append(pids, pid)
		}
	}
	slices.Sort(pids)
	return pids
}

// IsRunning reports whether a process is still running.
func IsRunning(pid int) bool {
	_, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid))
	return err == nil
}
