//go:build !linux

package procs

import "net"

func inodeOf(_, _ *net.TCPAddr) uint32 { return 0 }
