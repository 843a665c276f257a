package members

import (
	"fmt"
	"reflect"
	"strings"
	"unsafe"

	"go.etcd.io/etcd/api/v3/version"
)

// PrivateField returns a pointer to an unexported field of type T. It starts at in, which points to a struct, and follows the field names
// in path, dereferencing pointers on the way. If etcd has moved or changed the field, the error includes seam, a short description of what
// the field is needed for.
func PrivateField[T any](seam string, in any, path ...string) (*T, error) {
	v := reflect.ValueOf(in)
	if v.Kind() != reflect.Pointer || v.Elem().Kind() != reflect.Struct {
		return nil, MissingSeam(seam, fmt.Sprintf("cannot look up %v in a %T", path, in))
	}
	v = v.Elem()
	root := v.Type().Name()
	for i, name := range path {
		if v.Kind() == reflect.Pointer {
			v = v.Elem()
		}
		if v.Kind() != reflect.Struct || !v.FieldByName(name).IsValid() {
			return nil, MissingSeam(seam, "there is no "+root+"."+strings.Join(path[:i+1], "."))
		}
		v = v.FieldByName(name)
	}
	if want := reflect.TypeFor[T](); v.Type() != want {
		return nil, MissingSeam(seam, fmt.Sprintf("%s.%s is of type %v, not %v", root, strings.Join(path, "."), v.Type(), want))
	}
	return (*T)(unsafe.Pointer(v.UnsafeAddr())), nil
}

// MissingSeam returns the error for a private field or variable that this version of etcd lacks. seam describes what it is needed for.
func MissingSeam(seam, what string) error {
	return fmt.Errorf("etcd v%s moved something: %s; the seam %q must be found again", version.Version, what, seam)
}
