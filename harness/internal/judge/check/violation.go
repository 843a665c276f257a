package check

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// A violation is one breach of a rule by a manager.
type violation struct {
	finding, rule, trigger string // see [record.Verdict]; if rule is empty, finding is used as the rule

	cluster   string
	at        time.Duration
	text      string
	situation string            // the context to print; if empty, [record.Record.Situation] is used
	excess    time.Duration     // how long the violation lasted or how far it exceeded its limit, if known
	period    *record.Violation // when the violation began and ended; nil if that is not known
	ending    string            // see [record.Verdict.Ending]
	lasted    time.Duration     // the whole length of a violation that has an ending
	topic     record.Topic
}

// endingAt returns the Ending of a violation by some managers that lasted until the time to.
func endingAt(to time.Duration, by ...*manager) string {
	if slices.ContainsFunc(by, func(m *manager) bool { return m.isEnd(to) }) {
		return rule.NeverEnded
	}
	return rule.EndedLate
}

// byRule returns a verdict for each violated rule, the worst first.
func byRule(o Check, m *manager, wrong []violation) (verdicts []record.Verdict) {
	slices.SortStableFunc(wrong, worstFirst)
	for _, alike := range groupByRule(wrong) {
		verdicts = append(verdicts, worstVerdict(o, m, alike))
	}
	return verdicts
}

// groupByRule groups the violations by rule and finding. The groups are in the order of their first violations.
func groupByRule(wrong []violation) (groups [][]violation) {
	for _, v := range wrong {
		i := slices.IndexFunc(groups, func(g []violation) bool { return g[0].finding == v.finding && g[0].rule == v.rule })
		if i < 0 {
			i = len(groups)
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], v)
	}
	return groups
}

func worstFirst(a, b violation) int {
	return cmp.Or(cmp.Compare(b.excess, a.excess), cmp.Compare(a.at, b.at))
}

// worstVerdict returns one failed verdict for a list of violations. Its evidence describes the violation with the largest excess, or the
// earliest in a tie.
func worstVerdict(o Check, m *manager, wrong []violation) record.Verdict {
	slices.SortStableFunc(wrong, worstFirst)
	w := wrong[0]
	evidence := fmt.Sprintf("%s: %s\n%s", w.cluster, w.text, cmp.Or(w.situation, m.Situation(w.cluster, w.at)))
	if len(wrong) > 1 {
		first := slices.MinFunc(wrong, func(a, b violation) int { return cmp.Compare(a.at, b.at) })
		if first.at == w.at {
			evidence += fmt.Sprintf("\nthis is the first of %d violations", len(wrong))
		} else {
			evidence += fmt.Sprintf("\nthis is the worst of %d violations, the first was at %s", len(wrong), record.Stamp(first.at))
		}
	}
	v := failed(o, cmp.Or(w.rule, w.finding), w.cluster, w.at, "%s", evidence)
	v.Finding, v.Trigger, v.Topic = w.finding, w.trigger, w.topic
	for _, one := range wrong {
		isFirstEndless := one.ending == rule.NeverEnded && v.Ending != rule.NeverEnded
		if v.Ending == "" || isFirstEndless {
			v.Ending, v.LastedMs = one.ending, format.Ms(one.lasted)
		}
		if one.period != nil {
			v.Violations = append(v.Violations, *one.period)
		}
	}
	return v
}
