package runstate

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness/record"
)

// HarmlessLast returns the faults sorted by how likely they are to have caused a failure. Faults that stop a member's traffic or work come
// first, then faults that only slow a member or lose one kind of message, and last the faults without any effect.
func HarmlessLast(faults []record.Fault) []record.Fault {
	return slices.SortedStableFunc(slices.Values(faults), func(a, b record.Fault) int { return gravity(b.Scope) - gravity(a.Scope) })
}

// CanStall reports whether a fault stops some of a member's traffic or work.
func CanStall(s record.Scope) bool {
	const anything = ^record.Effect(0)
	return s.Does(anything) || len(s.Cut) > 0 || s.Strands
}

func gravity(s record.Scope) int {
	switch {
	case CanStall(s):
		return 2
	case s.Slow > 0 || s.Harm != 0:
		return 1
	}
	return 0
}
