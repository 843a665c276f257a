package delivery

import "net"

// MemberAddr is the remote address of a client's connection. gRPC reports it as the peer of a call, which shows the member that its
// balancer chose.
type MemberAddr struct {
	net.Addr
	Member string
}
