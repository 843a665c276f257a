package virtual

import (
	"slices"
	_ "unsafe" // for linkname

	"google.golang.org/grpc"
)

// globalDialOptions is a variable of gRPC: the options with which every client connection starts. By default gRPC dials through the
// network, which does not work in virtual time. This variable is the only way to give a dialer to clients that were made without one.
//
//go:linkname globalDialOptions google.golang.org/grpc.globalDialOptions
var globalDialOptions []grpc.DialOption

// dialByDefault makes options the default of all client connections until restore is called.
func dialByDefault(options []grpc.DialOption) (restore func()) {
	before := globalDialOptions
	globalDialOptions = slices.Concat(before, options)
	return func() { globalDialOptions = before }
}

// withoutDefaults returns the option with which a connection ignores globalDialOptions.
//
//go:linkname withoutDefaults google.golang.org/grpc.newDisableGlobalDialOptions
func withoutDefaults() grpc.DialOption
