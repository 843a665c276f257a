//go:build unix && !linux

package proc

var system = portable
