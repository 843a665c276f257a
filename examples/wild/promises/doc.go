// Package promises tests unmodified libraries with etcdtest, for what their documentation promises. The results and their causes are in
// examples/wild/README.md.
//
// A test that finds a bug fails and prints its report only if -run selects it by name. Otherwise it passes for as long as the bug exists.
package promises
