package virtual

import (
	"net/url"
	"reflect"
	"slices"
	_ "unsafe" // for linkname

	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness/inprocess"
)

// globalDialOptions is a variable of gRPC: the options with which every client connection starts. By default gRPC dials through the
// network, which does not work in virtual time. This variable is the only way to give a dialer to clients that were made without one.
//
//go:linkname globalDialOptions google.golang.org/grpc.globalDialOptions
var globalDialOptions []grpc.DialOption

// lastDialOptions is a variable of gRPC: the options that every client connection gets after its own, even with withoutDefaults.
//
//go:linkname lastDialOptions google.golang.org/grpc.globalPerTargetDialOptions
var lastDialOptions []interface{ DialOptionForTarget(url.URL) grpc.DialOption }

type forAnyTarget struct{ option grpc.DialOption }

func (f forAnyTarget) DialOptionForTarget(url.URL) grpc.DialOption { return f.option }

// dialByDefault gives all client connections options before and after their own, until restore is called.
func dialByDefault(first, last []grpc.DialOption) (restore func()) {
	oldFirst := globalDialOptions
	oldLast := lastDialOptions

	globalDialOptions = slices.Concat(oldFirst, first)
	for _, option := range last {
		lastDialOptions = append(lastDialOptions, forAnyTarget{option})
	}

	return func() {
		globalDialOptions = oldFirst
		lastDialOptions = oldLast
	}
}

// withoutDefaults returns the option with which a connection ignores globalDialOptions.
//
//go:linkname withoutDefaults google.golang.org/grpc.newDisableGlobalDialOptions
func withoutDefaults() grpc.DialOption

// wrapDialer returns an option that replaces a connection's dialer, which may be nil, with one made from it. gRPC's options can only set
// the dialer, so this takes one of them, and replaces its function. It panics if gRPC has moved these fields.
func wrapDialer(wrap func(dialer) dialer) grpc.DialOption {
	option := grpc.WithContextDialer(nil)
	apply := reflect.ValueOf(option).Elem().FieldByName("f")
	replacement := reflect.MakeFunc(apply.Type(), func(arguments []reflect.Value) []reflect.Value {
		current, err := inprocess.Field[dialer]("gRPC's dialer", arguments[0].Interface(), "copts", "Dialer")
		if err != nil {
			panic(err)
		}
		*current = wrap(*current)
		return nil
	})
	reflect.NewAt(apply.Type(), apply.Addr().UnsafePointer()).Elem().Set(replacement)
	return option
}
