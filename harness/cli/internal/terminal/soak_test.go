package terminal

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/search/soak"
	"github.com/stormwatch/stormwatch/harness/record"
)

func TestSoakProgressShowsRateAndTimeLeft(t *testing.T) {
	for name, c := range map[string]struct {
		params soak.Params
		want   string
	}{
		"estimates the time until the last seed": {
			soak.Params{First: 1, Last: 100}, "[40/100] 1m30s, 1.0 per second, 1 failed, 1 not judged, 1m0s left\n",
		},
		"shows the time that is left of --for": {
			soak.Params{First: 1, Last: 1 << 30, For: soak.Length(2 * time.Minute)},
			"[40] 1m30s, 1.0 per second, 1 failed, 1 not judged, 30s left\n",
		},
		"says that it is finishing the last runs once --for has passed": {
			soak.Params{First: 1, Last: 1 << 30, For: soak.Length(80 * time.Second)},
			"[40] 1m30s, 1.0 per second, 1 failed, 1 not judged, finishing the last runs\n",
		},
		"estimates the time until the last seed if that comes before the end of --for": {
			soak.Params{First: 1, Last: 50, For: soak.Length(2 * time.Minute)},
			"[40] 1m30s, 1.0 per second, 1 failed, 1 not judged, 10s left\n",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var out bytes.Buffer
				p := NewSoakProgress(&out, c.params)
				defer p.Close()
				for range 10 { // ten runs finished in the first minute, before the soak was resumed
					p.Resumed(soak.Line{Outcome: record.Passed, Elapsed: 60_000})
				}
				for range 28 {
					p.Done(soak.Line{Outcome: record.Passed})
				}
				require.Empty(t, out.String(), "passing runs appear only in the status")
				p.Done(soak.Line{
					Seed: 7, Outcome: record.Failed,
					Failed: []soak.Failure{{Check: "freshness"}, {Check: "freshness"}, {Check: "leaks"}}, Wall: 1500,
				})
				require.Regexp(t, `(?m)^\[39(/\d+)?\] seed 7 FAILED freshness, leaks in 1\.5s$`, out.String())
				p.Done(soak.Line{Seed: 8, Outcome: record.NotJudged, Cause: "it died\nmore"})
				require.Regexp(t, `(?m)^\[40(/\d+)?\] seed 8 not judged in 0\.0s: it died$`, out.String())
				out.Reset()
				time.Sleep(statusInterval)
				synctest.Wait()
				require.Equal(t, c.want, out.String())
			})
		})
	}
}

func TestSoakProgressKeepsFailedForNewProblems(t *testing.T) {
	for want, failure := range map[string]soak.Failure{
		"old: honesty":      {Check: "honesty", Baseline: "old"},
		"known: leaks":      {Check: "leaks", Diagnosis: "close-leak"},
		"failed freshness":  {Check: "freshness"}, // in lower case, because shrinking may yet show the known cause Kill
		"FAILED gentleness": {Check: "gentleness"},
	} {
		var out bytes.Buffer
		p := NewSoakProgress(&out, soak.Params{First: 1, Last: 1})
		p.Known = rank.ParseKnown([]string{"close-leak", "freshness: Kill"})
		p.Done(soak.Line{Seed: 1, Outcome: record.Failed, Failed: []soak.Failure{failure}})
		p.Close()
		require.Equal(t, "[1/1] seed 1 "+want+" in 0.0s\n", out.String())
	}
}

func TestSoakProgressShowsTriesWhileShrinking(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		p := NewSoakProgress(&out, soak.Params{First: 1, Last: 3})
		defer p.Close()
		nextStatus := func() string {
			out.Reset()
			time.Sleep(statusInterval)
			synctest.Wait()
			return out.String()
		}
		p.Done(soak.Line{Seed: 1, Outcome: record.Failed})
		p.Done(soak.Line{Seed: 2, Outcome: record.Failed})
		endSecond := p.BeginExplain(t.Context(), 2, "leaks")
		endFirst := p.BeginExplain(t.Context(), 1, "freshness")
		for _, seed := range []uint64{1, 2, 1} {
			p.CountTry(seed)
		}
		require.Equal(t, "[2/3] 30s, shrinking seed 1 (2 tries done), seed 2 (1 try done), 2 failed\n", nextStatus())

		endFirst()
		endSecond()
		require.Equal(t, "[2/3] 1m0s, 0.0 per second, 2 failed, 30s left\n", nextStatus())
	})
}
