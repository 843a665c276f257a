//go:build unix && !linux

package supervisor

var system = portable
