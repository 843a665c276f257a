package rank

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/judge/diagnosis"
)

// Remedy is a ready-made fix for some of a client's failures; see [record.Verdict.Remedies].
type Remedy[T any] struct {
	Name string
	// Except has the runs with a failure that it does not remove.
	Except []T
}

// Remedies returns the remedies that remove any failure of some problems, in the order to show them.
func Remedies[T any](problems ...*Problem[T]) []Remedy[T] {
	var all []failure[T]
	for _, p := range problems {
		all = append(all, p.failures...)
	}

	var list []Remedy[T]
	for _, name := range diagnosis.SummaryRemedies {
		remedy := Remedy[T]{Name: name}
		for _, f := range all {
			if !slices.Contains(f.remedies, name) {
				remedy.Except = append(remedy.Except, f.run)
			}
		}
		if len(remedy.Except) < len(all) {
			list = append(list, remedy)
		}
	}
	return list
}

// failure is a run with a problem, and the remedies of its verdict.
type failure[T any] struct {
	run      T
	remedies []string
}
