package virtual

import (
	"errors"
	"fmt"
	"net/url"
	"reflect"
	"slices"
	_ "unsafe" // for linkname

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/members"
)

// globalDialOptions is a variable of gRPC: the options with which every client connection starts. By default gRPC dials through the
// network, which does not work in virtual time. This variable is the only way to give a dialer to clients that were made without one.
//
//go:linkname globalDialOptions google.golang.org/grpc.globalDialOptions
var globalDialOptions []grpc.DialOption

// lastDialOptions is a variable of gRPC: the options that every client connection gets after its own, even with withoutDefaults.
//
//go:linkname lastDialOptions google.golang.org/grpc.globalPerTargetDialOptions
var lastDialOptions []targetOption

type targetOption interface{ DialOptionForTarget(url.URL) grpc.DialOption }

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

// wrapDialer returns a dial option that replaces a connection's dialer d, which may be nil, with wrap(d). gRPC has no option that can read
// the current dialer, so wrapDialer takes an ordinary option and replaces the function inside it. checkDialer must have passed.
func wrapDialer(wrap func(dialer) dialer) grpc.DialOption {
	option := grpc.WithContextDialer(nil)
	apply := reflect.ValueOf(option).Elem().FieldByName("f")
	replacement := reflect.MakeFunc(apply.Type(), func(arguments []reflect.Value) []reflect.Value {
		current, err := dialerField(arguments[0])
		if err != nil {
			panic(err) // impossible: checkDialer has found the field
		}
		*current = wrap(*current)
		return nil
	})
	reflect.NewAt(apply.Type(), apply.Addr().UnsafePointer()).Elem().Set(replacement)
	return option
}

// dialerField returns the dialer in gRPC's options for a connection.
func dialerField(options reflect.Value) (*dialer, error) {
	return members.PrivateField[dialer]("gRPC's dialer", options.Interface(), "copts", "Dialer")
}

// checkDialer returns an error unless an option has the fields that wrapDialer needs.
func checkDialer(option grpc.DialOption) error {
	apply := reflect.Indirect(reflect.ValueOf(option)).FieldByName("f")
	if !apply.IsValid() || apply.Type().String() != "func(*grpc.dialOptions)" {
		return missingInGRPC("funcDialOption.f")
	}

	options := reflect.New(apply.Type().In(0).Elem())
	if _, err := dialerField(options); err != nil {
		return missingInGRPC("dialOptions.copts.Dialer")
	}
	return nil
}

// checkDialVariable verifies that gRPC really reads a linknamed variable, because a linkname that matches nothing still links. It puts
// credentials into the variable and creates a client, which gRPC refuses to do without credentials.
func checkDialVariable[T any](name string, variable *[]T, credentials T) error {
	before := *variable
	defer func() { *variable = before }()
	*variable = []T{credentials}

	conn, err := grpc.NewClient("passthrough:///never-dialed")
	if err != nil {
		return missingInGRPC(name)
	}
	return conn.Close()
}

// checkGRPC returns an error if gRPC has moved any of the private variables and fields that this file uses.
func checkGRPC() error {
	credentials := grpc.WithTransportCredentials(insecure.NewCredentials())
	return errors.Join(
		checkDialVariable("globalDialOptions", &globalDialOptions, credentials),
		checkDialVariable[targetOption]("globalPerTargetDialOptions", &lastDialOptions, forAnyTarget{credentials}),
		checkDialer(grpc.WithContextDialer(nil)),
	)
}

func missingInGRPC(name string) error {
	return fmt.Errorf("gRPC v%s has changed %s, which virtual time needs: use a newer Stormwatch or an older gRPC", grpc.Version, name)
}
