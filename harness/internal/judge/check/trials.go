package check

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Recovery is the only check of a trial, a short run in which a single request goes wrong. After that fault, the manager must return to the
// behaviour that it showed in fault-free runs, and keep it up for a second. That covers receiving updates of each key range, keeping and
// renewing its leased keys, its regular writes, a current probe or view, and having its leaders.
//
// The manager must then have no more watches or renewed leases than in the fault-free runs. In addition, a write that the fault delayed
// must not damage the keys of another instance.
type Recovery struct{}

// judge returns the verdict on all managers.
func (o Recovery) judge(m *manager) []record.Verdict { return only(o.verdict(m)) }

func (o Recovery) verdict(m *manager) record.Verdict {
	t, end := m.Trial, m.Until(record.Tenure{To: -1})
	if t == nil {
		return skipped(o, "the run is no trial")
	}
	_, recovered := t.Recovery(end, nil)
	gaps, limit := t.LastGaps(), t.Limit
	if t.IsUpkeepLate() {
		recovered = false
		limit = t.Derived
	}

	switch {
	case t.Harm != "":
		return failed(o, rule.LateWrite, "", t.From, "after %s, that write %s", t.Event, t.Harm)
	case t.Untested != "":
		return skipped(o, t.Untested)
	case recovered && t.Grace > 0 && t.Took(end) > t.Bound():
		text := fmt.Sprintf("the limit of %s is too short to judge: after %s, it took %s to prove a recovery",
			brief(t.Bound()), t.Event, brief(t.Took(end)))
		return record.Verdict{Check: o.Name(), Outcome: record.NotJudged, Evidence: text}
	case recovered:
		return passed(o, "%s", formatUsage(t.Took(end), t.Bound()))
	case t.From == 0 || end < t.From+limit || len(gaps) == 0:
		return skipped(o, "the trial ended early")
	}
	var texts []string
	for i, g := range gaps {
		if len(texts) < 3 && !slices.ContainsFunc(gaps[:i], func(other trial.Gap) bool { return implies(other, g) }) {
			texts = append(texts, g.String())
		}
	}
	by := rule.NotBack
	if gaps[0].IsExcess() {
		by = rule.Excess
	}
	v := failed(o, by, gaps[0].Cluster, t.From+limit, "after %s, it %s after %v s", t.Event, texts[0], limit.Seconds())
	if len(texts) > 1 {
		v.Evidence += fmt.Sprintf("\nit also %s", strings.Join(texts[1:], ", and "))
	}
	v.Trigger = trial.Item{Fact: gaps[0].Fact}.String()
	v.Violations = []record.Violation{{Cluster: gaps[0].Cluster, From: t.From, To: end, What: "it " + texts[0]}}
	return v
}

// implies reports whether the gaps a and b concern the same named item, such as a key, so that the verdict needs to mention only a.
func implies(a, b trial.Gap) bool { return a.Name == b.Name && a.Name != "" }

// needs implements [needer]. It keeps the trial going until the manager has recovered or its limit has expired. A recovery counts only once
// it has lasted for trial.Hold, so one that begins just before the limit gets that much more time.
func (Recovery) needs(m *manager, _ Wait) []Need {
	t := m.Trial
	if t == nil || t.From == 0 || t.Harm+t.Untested != "" {
		return nil
	}
	at, recovered := t.Recovery(m.End, nil)
	if recovered {
		return nil
	}
	need := Need{What: "the client, after " + t.Event, Until: t.From + t.Limit, Always: true}
	if at >= 0 && at <= need.Until {
		need.Until = at + trial.Hold + time.Millisecond
	}
	return []Need{need}
}
