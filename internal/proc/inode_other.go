//go:build !linux

package proc

import "net"

func inodeOf(_, _ *net.TCPAddr) uint32 { return 0 }
