package objects

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// cleanupSkips returns verdicts that explain why the run could not detect a controller that removes a finalizer although its cleanup
// failed. Each reason has a separate Finding, because a command prints a skipped finding only if all of its runs have it. A verdict with
// [rule.Doubt] is always printed.
func (h hitReport) cleanupSkips(r *record.Record) (skips []record.Verdict) {
	history := HistoryOf(r)
	if !history.ParentsHaveFinalizers() {
		return nil
	}

	skip := func(finding, ruleName, text string) {
		v := record.Verdict{Check: rule.EndState, Outcome: record.Skipped, Finding: finding, Rule: ruleName}
		v.Evidence = text + " (examples/kubernetes/README.md#finalizers)"
		skips = append(skips, v)
	}
	refused := h.refusedCleanups()
	others := slices.DeleteFunc(history.CleanupKinds(), func(k WriteKind) bool { return slices.Contains(refused, k.String()) })
	if len(refused) == 0 {
		skip("cleanup", "", "failed cleanups, since parents have finalizers, but no fault has refused a write known to be a cleanup")
	} else if len(others) > 0 && h.inScenario {
		skip("part of a cleanup", rule.Doubt, "a cleanup that fails at "+others[0].String()+", since no fault has refused that write")
	}
	if !h.HasCheck {
		skip("leftovers", "", "what a finalizer leaves behind, since that takes your own check")
	}
	return skips
}

func (h hitReport) refusedCleanups() (kinds []string) {
	for _, hit := range h.List {
		if hit.RefusedCleanup != "" {
			kinds = append(kinds, hit.RefusedCleanup)
		}
	}
	return kinds
}
