// Package extensions groups the kinds of test that build on the core: unmodified programs, Kubernetes controllers, trials that put a fault
// on a single request, and the searches of package etcdtest. You can skip them if you only want to follow a Go manager through a scenario.
//
// The packages below this one belong to different layers. docs/reference/architecture.md shows the layer of each, and where to begin
// reading.
package extensions
