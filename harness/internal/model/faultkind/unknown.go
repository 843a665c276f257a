package faultkind

import (
	"fmt"
	"strings"

	"github.com/stormwatch/stormwatch/internal/suggest"
	"github.com/stormwatch/stormwatch/internal/text"
)

// Unknown returns the error for a fault name that does not exist. The error suggests similar names among the faults and among others. If no
// name is similar, it only points to the list of faults, because a dissimilar fault would test something else.
func Unknown(name string, others ...string) error {
	for _, k := range All {
		others = append(others, k.Name)
	}

	var near []string
	for _, known := range others {
		if isNear(strings.ToLower(name), strings.ToLower(known)) {
			near = append(near, known)
		}
	}
	if len(near) == 0 {
		return fmt.Errorf("no fault is called %.100q; stormwatch list --faults prints all faults", name)
	}
	return suggest.Unknown("fault", name, near)
}

// isNear reports whether a name is a part of a known one, extends it, or differs from it in at most a quarter of its letters.
func isNear(name, known string) bool {
	const shortestPart = 4
	isPart := len(name) >= shortestPart && strings.Contains(known, name)
	return isPart || strings.Contains(name, known) || text.EditDistance(name, known) <= (len(known)+1)/4
}
