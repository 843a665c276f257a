package rank

import (
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/rule"
	"github.com/stormwatch/stormwatch/harness/oracle"
	"github.com/stormwatch/stormwatch/harness/record"
)

// External is the engine name for a run that monitors an external cluster. The run's scenario name says when it began.
const External = "external"

// advice suggests what to do after a run that may not have affected the programs.
const advice = "To find out, disturb each member in turn, as docs/game-days.md shows."

// Tried says which members were in trouble during an external run, and what it means if the programs passed. wrong says that there was such
// a member. It says nothing about a run that was not judged.
func Tried(r Run) (said string, wrong bool) {
	i := slices.IndexFunc(r.Verdicts, func(v record.Verdict) bool {
		return v.Oracle == oracle.Load{}.Name() && v.Outcome == record.Passed
	})
	if i < 0 {
		return "", false
	}
	tried, extent := r.Verdicts[i].Evidence, r.Verdicts[i].Rule
	each := extent == rule.EachMember || extent == rule.AllAtOnce
	wrong = extent != rule.NoMember
	if said = tried; (each || !wrong) && tried != "" { // otherwise it begins with the name of a member
		said = strings.ToUpper(tried[:1]) + tried[1:]
	}
	switch {
	case r.Outcome != record.Passed:
		return said + ".", wrong
	case !wrong:
		return said + ", so this does not show how the programs cope with a fault. " + advice, wrong
	case each:
		return said + ". The programs coped with that.", wrong
	}
	return said + ". The programs passed: either they cope with that, or they were connected to other members. " + advice, wrong
}
