package rank

import (
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// External is the engine name of a run that monitors an external cluster. Such a run uses its start time as its scenario name.
const External = "external"

// advice suggests what to do after a run that may not have affected the programs.
const advice = "To find out, disturb each member in turn, as deploy/README.md#game-days shows."

// FaultSummary describes which members of an external cluster were disrupted during a run, and what a pass of the programs shows. faulty
// reports whether any member was disrupted. The text is empty for a run that was not judged.
func FaultSummary(r Run) (text string, faulty bool) {
	i := slices.IndexFunc(r.Verdicts, func(v record.Verdict) bool {
		return v.Check == rule.Load && v.Outcome == record.Passed
	})
	if i < 0 {
		return "", false
	}
	evidence, extent := r.Verdicts[i].Evidence, r.Verdicts[i].Rule
	each := extent == rule.EachMember || extent == rule.AllAtOnce
	faulty = extent != rule.NoMember
	// Capitalize the evidence, except in the cases in which it begins with the name of a member.
	if text = evidence; (each || !faulty) && evidence != "" {
		text = strings.ToUpper(evidence[:1]) + evidence[1:]
	}
	switch {
	case r.Outcome != record.Passed:
		return text + ".", faulty
	case !faulty:
		return text + ", so this does not show how the programs cope with a fault. " + advice, faulty
	case ShortFault(r.Verdicts) != "":
		return text + ". Not tested: " + ShortFault(r.Verdicts) + ".", faulty
	case each:
		return text + ". The programs coped with that.", faulty
	}
	return text + ". The programs passed: either they cope with that, or they were connected to other members. " + advice, faulty
}

// ShortFault returns what was not tested because a fault ended before its limit; empty if none did.
func ShortFault(verdicts []record.Verdict) string {
	i := slices.IndexFunc(verdicts, func(v record.Verdict) bool { return v.Finding == rule.ShortFault })
	if i < 0 {
		return ""
	}
	return verdicts[i].Evidence
}
