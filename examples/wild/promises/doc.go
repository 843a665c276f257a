// Package promises tests unmodified libraries with etcdtest, for what their documentation promises. The results and their causes are in
// docs/track-record/go-libraries.md.
//
// A test that finds a bug fails and prints its story if the flag -run names it. Otherwise it passes as long as the bug is there.
package promises
