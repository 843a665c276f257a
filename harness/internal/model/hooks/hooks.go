// Package hooks lets the harness's public packages share what users must not depend on. The package that has such a function sets its hook
// when it is initialized.
package hooks

import (
	"context"
	"net"

	"google.golang.org/grpc"
)

var (
	// OpenWorld returns a world without a manager and a workload. abort receives the errors that would end a scenario.
	OpenWorld any // func(e harness.Engine, seed uint64, abort func(error)) (any, error)

	// EnterVirtual prepares the process for a bubble that the caller runs itself, and gives the options to every client that has only
	// endpoints. leave undoes that, and returns an error if a client has dialed an address that no member has.
	EnterVirtual any // func(*virtual.Engine, ...grpc.DialOption) (leave func() error, err error)

	// AbandonBoard closes the board of a bubble that is stuck, from outside that bubble.
	AbandonBoard any // func(*point.Board)

	// RouteOf returns the functions behind a wire's dial options.
	RouteOf any // func(*wire.Wire) Route

	// CutWire resets a wire's connections to a member.
	CutWire any // func(w *wire.Wire, member string)
)

// Route is how one manager's clients reach one cluster.
type Route struct {
	Dial   func(ctx context.Context, address string) (net.Conn, error)
	Unary  grpc.UnaryClientInterceptor
	Stream grpc.StreamClientInterceptor
}
