package check

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

func TestEachViolatedRuleHasItsVerdict(t *testing.T) {
	left := func(broken string) event {
		return func(r *record.Record) {
			r.Left = append(r.Left, record.Leftover{At: at(51), What: broken, Rule: broken})
		}
	}
	answer := func(broken string) event {
		return func(r *record.Record) { r.Answers = append(r.Answers, record.Answer{At: at(20), Rule: broken}) }
	}

	for _, c := range []struct {
		check   Check
		history *record.Record
		want    []string
	}{
		{
			Leaks{},
			run(closedAt(53), left(rule.LeaseLeft), left(rule.WatchLeft), left(rule.LeaseLeft), leftover(51, "Close", "goroutine: run")),
			[]string{rule.SlowClose, rule.LeaseLeft, rule.WatchLeft, rule.GoroutineLeft},
		},
		{
			Honesty{},
			run(answer(rule.SlowView), answer(rule.CallPanicked), answer(rule.SlowView)),
			[]string{rule.SlowView, rule.CallPanicked},
		},
		{
			OwnKeys{},
			run(missing("alpha", 1), missing("alpha", 20, "/mine"), foreign("alpha", 51, "/theirs")),
			[]string{rule.OwnKeyGone, rule.ForeignKeyGone, rule.OwnKeyLate},
		},
		{
			NothingLost{},
			run(seen("alpha", 10, 0.1, "b", "1"), show("alpha", 20, "b", "x")),
			[]string{rule.NeverCommitted, rule.LostAtEnd},
		},
		{
			Gentleness{},
			run(watch("alpha", "/a", 0, 50, 50), traffic("alpha", 21, 0, 300, 0), traffic("beta", 21, 10, 0, 0)),
			[]string{rule.TooManyWatches, rule.TooManyDials},
		},
	} {
		var broken []string
		for _, v := range JudgeBy(c.history, c.check) {
			require.Equal(t, record.Failed, v.Outcome, v)
			broken = append(broken, v.Rule)
		}
		require.Equal(t, c.want, broken, c.check.Name())
	}
}
