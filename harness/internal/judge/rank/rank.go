// Package rank orders and names results, for the terminal, files and the page alike: the worst first, and those with one cause together.
package rank

import (
	"cmp"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/oracle"
	"github.com/stormwatch/stormwatch/harness/record"
)

// checksBySeverity are the checks whose findings hurt the users of a manager most, the worst first.
var checksBySeverity = []string{
	oracle.EndState{}.Name(), oracle.OneOwner{}.Name(), oracle.NoWayBack{}.Name(), oracle.NothingLost{}.Name(), oracle.Freshness{}.Name(),
	oracle.Isolation{}.Name(), oracle.Availability{}.Name(), oracle.Honesty{}.Name(),
}

// severityOf returns a verdict's rank within a run.
func severityOf(v record.Verdict) int {
	i := slices.Index(checksBySeverity, v.Oracle)
	switch {
	case v.Outcome != record.Failed:
		return len(checksBySeverity) + 1
	case rule.IsHungCall(v.Rule): // it is the cause of what follows
		return -1
	case i < 0:
		return len(checksBySeverity)
	}
	return i
}

// Verdicts orders the verdicts of a run: the worst failure comes first, and all failures before the others.
func Verdicts(verdicts []record.Verdict) []record.Verdict {
	slices.SortStableFunc(verdicts, func(a, b record.Verdict) int { return cmp.Compare(severityOf(a), severityOf(b)) })
	return verdicts
}
