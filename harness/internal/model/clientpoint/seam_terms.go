package clientpoint

import (
	"reflect"
	_ "unsafe" // for go:linkname

	"github.com/pingcap/failpoint"
)

//go:linkname registry github.com/pingcap/failpoint.failpoints
var registry failpoint.Failpoints

// marker is a term that shows whether a failpoint was evaluated, which the library does not report. The first evaluation uses up its count
// of 1. Its count of 0 passes every evaluation on to the terms that follow.
const marker = "1*0*off->"

// pointsField is the field of the library's registry that holds the failpoints. A test changes it.
var pointsField = "reg"

// enableMarked enables a failpoint, and returns the marker's count. It may be read once the failpoint has other terms, or is off. The count
// is nil if the user's module selects a version of the library with other fields.
func enableMarked(path, terms string) (count *int, err error) {
	err = failpoint.EnableWith(path, marker+terms, func() error {
		defer func() { _ = recover() }() // reflection panics on a missing field

		point := field(reflect.ValueOf(&registry), pointsField).MapIndex(reflect.ValueOf(path))
		parsed := field(point, "t")
		field(parsed, "desc").SetString(terms) // failpoint.Status returns it

		modifiers := field(field(parsed, "chain").Index(0), "mods").Elem()
		first := field(modifiers, "l").Index(0).Elem()
		count = field(first, "c").Addr().Interface().(*int)
		return nil
	})
	return count, err
}

// field returns an unexported field of the struct behind a pointer, as a value that can be set.
func field(pointer reflect.Value, name string) reflect.Value {
	f := pointer.Elem().FieldByName(name)
	return reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Elem()
}
