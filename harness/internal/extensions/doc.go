// Package extensions groups what lies beyond the core: unmodified programs, Kubernetes controllers, trials of single requests, and the
// searches of package etcdtest. A reader who follows a Go manager through a scenario can skip it.
//
// It is not a layer. docs/reference/architecture.md shows the layer of each package below it.
package extensions
