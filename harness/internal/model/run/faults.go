package run

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness/record"
)

// HarmlessLast returns some faults in the order in which to blame them: those that do nothing to a member's traffic or work come last.
func HarmlessLast(faults []record.Fault) []record.Fault {
	var harmful, harmless []record.Fault
	for _, f := range faults {
		if hasEffect(f.Scope) {
			harmful = append(harmful, f)
		} else {
			harmless = append(harmless, f)
		}
	}
	return slices.Concat(harmful, harmless)
}

func hasEffect(s record.Scope) bool {
	const anything = ^record.Effect(0)
	return s.Does(anything) || len(s.Cut) > 0 || s.Slow > 0 || s.Strands || s.Harm != 0
}
