package rank

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/judge/diagnosis"
)

// HAProxyHelps reports whether putting HAProxy in front of etcd would prevent at least one failure of the problems. except lists the runs
// with a failure that it would not prevent.
func HAProxyHelps[T any](problems ...*Problem[T]) (except []T, helps bool) {
	for _, p := range problems {
		for _, f := range p.failures {
			if slices.Contains(f.remedies, diagnosis.HAProxy) {
				helps = true
			} else {
				except = append(except, f.run)
			}
		}
	}
	return except, helps
}

// failure is one occurrence of a problem: the run, and the remedies that its verdict lists.
type failure[T any] struct {
	run      T
	remedies []string
}
