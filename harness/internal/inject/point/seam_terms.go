package point

import (
	"reflect"
	_ "unsafe" // for go:linkname

	"github.com/pingcap/failpoint"
)

//go:linkname registry github.com/pingcap/failpoint.failpoints
var registry failpoint.Failpoints

// marker is a failpoint term that reveals whether a failpoint was evaluated, which the library does not report. The term has two counts.
// The first evaluation lowers the first count from 1 to 0. The second count is 0, so the term never fires, and every evaluation falls
// through to the terms that follow.
const marker = "1*0*off->"

// pointsField is the field of the library's registry that holds the failpoints. A test changes it.
var pointsField = "reg"

// enableMarked enables a failpoint with [marker] in front of its terms, and returns a pointer to the marker's count. The count may only be
// read after the failpoint has been disabled or given other terms. The pointer is nil if the user's module selects a version of the library
// whose unexported fields differ.
func enableMarked(path, terms string) (count *int, err error) {
	err = failpoint.EnableWith(path, marker+terms, func() error {
		defer func() { _ = recover() }() // reflection panics on a missing field

		point := field(reflect.ValueOf(&registry), pointsField).MapIndex(reflect.ValueOf(path))
		parsed := field(point, "t")
		field(parsed, "desc").SetString(terms) // hides the marker from failpoint.Status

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
