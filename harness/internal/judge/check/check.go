// Package check implements the checks, which judge the manager (the etcd client under test) by the record of a run. Each [Check] has
// a file, is listed in [All], and has its name and explanation in package rule. Package record defines the terms that are used here, such
// as view, tenure, control client and failover bound.
//
//	commits ──┐
//	views   ──┤                 ┌─ passed: "worst 180ms of 2s allowed (beta)"
//	faults  ──┼─► record ─► check
//	watches ──┤                 └─ FAILED: what, when, where, who led, where the watch was
//	leaders ──┘
//
// A check is a pure function of a finished [record.Record] and of the data that manager.go derives from it. Because a check never looks at
// the running system, it cannot race with it, and it can be tested with records written by hand. Its time limits come from the record's
// bounds.
//
// A run that ended too early would pass without testing anything. While a run is in progress, the harness therefore asks each check what it
// still needs to observe, and for how long that is worth waiting; see [Needs].
//
// A verdict must make sense to a reader who has not seen the run. A failed verdict describes the worst violation, and a passed verdict says
// how close the run came to one. If a run gives a check nothing to judge, the check is skipped ([record.Skipped]) and the verdict says
// why.
package check

import (
	"fmt"
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
)

// A Check is one property that the manager must satisfy in a run. A check may consist of several rules.
type Check interface {
	// Name returns the name of the check, as it appears in verdicts.
	Name() string
	// judge returns one failed verdict for each rule that the manager violated, or a single verdict if it violated none. It must read
	// nothing but the record, and must not modify it.
	judge(*manager) []record.Verdict
}

// All returns the checks, in the order in which verdicts are printed.
func All() []Check {
	return []Check{
		Load{},
		Promises{},
		Freshness{},
		NoWayBack{},
		NothingLost{},
		Availability{},
		Isolation{},
		IdleTimeout{},
		OwnKeys{},
		OneOwner{},
		EndState{},
		Leaks{},
		Gentleness{},
		Honesty{},
		Recovery{},
	}
}

// Judge runs all checks on a run and returns their verdicts. r must be the record of the first manager, which links to the others.
//
// A check that fails returns one verdict for each manager and violated rule, describing the worst violation. [Freshness] and [Isolation]
// report only the worst stale view of each manager. [OneOwner], [EndState] and [Recovery] judge all managers together.
//
// A check can also pass merely because the run did not test it, for example when the view is still stale at the end of the run but its
// failover bound has not yet expired. Judge appends a "not tested" verdict for the cases that it can detect.
func Judge(r *record.Record) []record.Verdict {
	all := newManagers(r)
	verdicts := judgeAll(all, All())
	for _, m := range all {
		verdicts = append(verdicts, m.untested(verdicts)...)
		verdicts = append(verdicts, m.abandonedKeys()...)
		verdicts = append(verdicts, m.staleEnds()...)
		verdicts = append(verdicts, m.shortDisruption(verdicts)...)
		verdicts = append(verdicts, m.unclearedCalls()...)
	}
	return verdicts
}

// JudgeBy is like Judge, but runs only the given checks, which is faster.
func JudgeBy(r *record.Record, checks ...Check) []record.Verdict {
	return judgeAll(newManagers(r), checks)
}

func judgeAll(all []*manager, checks []Check) []record.Verdict {
	var verdicts []record.Verdict
	for _, o := range checks {
		if !all[0].isJudgedBy(o) {
			continue
		}
		if judgesAllTogether(o) {
			verdicts = append(verdicts, o.judge(all[0])...)
		} else {
			verdicts = append(verdicts, judgeEach(all, o)...)
		}
	}
	return verdicts
}

// judgesAllTogether reports whether a check judges all managers together. Such a check is called once, with the first manager.
func judgesAllTogether(o Check) bool { return o == OneOwner{} || o == EndState{} || o == Recovery{} }

// judgeEach runs a check on each manager. It returns all failed verdicts, or the single most severe verdict if none failed.
func judgeEach(all []*manager, o Check) (worst []record.Verdict) {
	for _, m := range all {
		for _, v := range o.judge(m) {
			v = m.labelWithManager(v)
			switch {
			case worst == nil || severity[v.Outcome] > severity[worst[0].Outcome]:
				worst = only(v)
			case v.Outcome == record.Failed:
				worst = append(worst, v)
			}
		}
	}
	return worst
}

// labelWithManager returns v with its Manager field and its evidence changed to say which manager it is about. The first manager is the
// default, and is labelled only in a failure, if the user has named it. A check whose evidence already names the manager sets v.Manager to
// prevent a second label.
func (m *manager) labelWithManager(v record.Verdict) record.Verdict {
	first := m == m.all[0]
	switch {
	case m.Name != "" && v.Outcome == record.Failed:
		v.Evidence = fmt.Sprintf("%s (%s): %s", m.Who(), m.Name, v.Evidence)
	case !first && v.Manager == 0:
		v.Evidence = m.Who() + ": " + v.Evidence
	}
	if v.Manager = m.Manager; first {
		v.Manager = 0
	}
	return v
}

// severity orders the outcomes of a check's verdicts on several managers.
var severity = map[record.Outcome]int{record.Skipped: 0, record.Passed: 1, record.NotJudged: 2, record.Failed: 3}

func only(v record.Verdict) []record.Verdict { return []record.Verdict{v} }

func passed(o Check, format string, args ...any) record.Verdict {
	return record.Verdict{Check: o.Name(), Outcome: record.Passed, Evidence: fmt.Sprintf(format, args...)}
}

// failed returns the verdict for a rule that was first violated in a cluster at the given time.
func failed(o Check, rule, cluster string, at time.Duration, format string, args ...any) record.Verdict {
	return record.Verdict{
		Check: o.Name(), Outcome: record.Failed, Rule: rule, Evidence: fmt.Sprintf(format, args...), Cluster: cluster, At: at,
	}
}

// skipped returns the verdict of a skipped check: it does not apply to the manager, or the run did not exercise it.
func skipped(o Check, why string) record.Verdict {
	return record.Verdict{Check: o.Name(), Outcome: record.Skipped, Evidence: why}
}

// brief formats a duration, rounded to the millisecond if it is 10 ms or longer.
func brief(d time.Duration) string {
	if d < 10*time.Millisecond {
		return d.String()
	}
	return d.Round(time.Millisecond).String()
}

// formatUsage formats how much of a limit was used. It does not round if rounding would hide that the limit was exceeded.
func formatUsage(used, limit time.Duration) string {
	if used > limit && brief(used) == brief(limit) {
		return fmt.Sprintf("%v of %v allowed", used, limit)
	}
	return fmt.Sprintf("%s of %s allowed", brief(used), brief(limit))
}
