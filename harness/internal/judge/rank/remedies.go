package rank

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/judge/diagnosis"
)

// HAProxyHelps reports whether that remedy removes any failure of some problems. except has the runs with one that it does not remove.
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

// failure is a run with a problem, and the remedies of its verdict.
type failure[T any] struct {
	run      T
	remedies []string
}
