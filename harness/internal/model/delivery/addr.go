package delivery

import "net"

// MemberAddr is the remote address of a client's connection, together with the member's name. gRPC reports it as the peer of a call, so the
// harness can see which member the balancer chose.
type MemberAddr struct {
	net.Addr
	Member string
}
