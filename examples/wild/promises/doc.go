// Package promises tests unmodified libraries with etcdtest, for what their documentation promises. The results and their causes are in
// docs/track-record/go-libraries.md.
//
// A test that finds a bug fails and prints its report only if -run selects it by name. Otherwise it passes for as long as the bug exists.
package promises
