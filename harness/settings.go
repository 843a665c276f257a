package harness

import (
	"context"
	"reflect"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// A candidate without Client gets the recommended settings, which its service may lack. This file keeps a run from passing only because of
// those settings.

// RecommendedSettings applies the settings of an etcd client that Stormwatch recommends: a ping after 10 s of silence, a ping timeout of
// 3 s, and at most 3 s between two dials. clientv3 has none of these by default. Choose them for a library that is handed a client:
//
//	c.Client = harness.RecommendedSettings
//
// If it is assigned like this, the settings also follow a shorter KeepAlive or BackoffCap in the candidate's Timing.
func RecommendedSettings(config *clientv3.Config) { managers.Recommend(config, bound.Production()) }

// UnwrittenSettings stands for settings that you have yet to write. "stormwatch init" puts it into the function Client. A test whose code
// makes a request with these settings fails, and asks for that function. Code that builds its own client is not affected.
func UnwrittenSettings(config *clientv3.Config) { managers.MarkUnwritten(config) }

// isRecommended reports whether settings is the function RecommendedSettings itself.
func isRecommended(settings func(*clientv3.Config)) bool {
	return reflect.ValueOf(settings).Pointer() == reflect.ValueOf(RecommendedSettings).Pointer()
}

const settingsAdvice = "set the candidate's Client to a function that applies your service's settings, or for a library add the line " +
	"c.Client = harness.RecommendedSettings"

// implicitSettings is the finding of the note on a run that is not known to do as well with clientv3's defaults.
const implicitSettings = "implicit settings"

func (r *Result) noteImplicitSettings(observation string) {
	r.Verdicts = append(r.Verdicts, record.Verdict{
		Check: runstate.Start.String(), Outcome: record.Skipped, Rule: rule.Untested, Finding: implicitSettings,
		Evidence: "your service's settings of its etcd client: " + observation,
	})
}

// executeWithSettings runs a scenario, and notes in the result whether the code has relied on settings that the user has not chosen.
func executeWithSettings(ctx context.Context, e Engine, s Scenario, c Candidate, o Options) *Result {
	var use managers.SettingsUse
	observed := c
	if c.New != nil {
		observed.New = func(setup Setup) (Manager, error) {
			setup.settingsUse = &use
			return c.New(setup)
		}
	}
	r := executeWithLock(ctx, e, s, observed, o, func(c Candidate) *Result { return executeKind(ctx, e, s, c, o) })

	switch {
	case use.Unwritten.Load():
		r.withdraw(record.NotJudged, managers.ErrUnwrittenSettings.Error())
		r.Usage = true
	case !use.Implicit.Load() || !r.hasVerdict():
	// No trial silences a connection, and the longest outage of a trial lasts 7 s. gRPC's own backoff then costs a few seconds, which only
	// the user's own limit can notice.
	case s.isSeriesFor(c):
		if hasLimit := c.Within.Any > 0 || len(c.Within.Of) > 0; hasLimit {
			compareWithDefaults(ctx, e, s, c, o, r)
		}
	case len(r.Record.Faults) > 0 && mayHaveNeededSettings(r.Record):
		compareWithDefaults(ctx, e, s, c, o, r)
	}
	return r
}

// mayHaveNeededSettings reports whether a keepalive has ended a connection, or a manager has dialed so often that a cap on its backoff has
// shortened a pause. gRPC's own pauses exceed the cap from the fifth dial on.
func mayHaveNeededSettings(r *record.Record) bool {
	const dialsBeforeCap = 4
	secondsWithDials := map[string]int{}
	for _, t := range r.Traffic {
		secondsWithDials[t.Cluster] += min(t.Dials, 1)
		if secondsWithDials[t.Cluster] > dialsBeforeCap {
			return true
		}
	}
	// An idle client pings too, so a connection may end soon after a ping just because the manager has closed.
	wasCut := func(c delivery.Connection) bool { return c.Closed < r.Ended(r.ManagerClose) && endedAfterPing(c) }
	return slices.ContainsFunc(r.Connections, wasCut) || slices.ContainsFunc(r.Others, mayHaveNeededSettings)
}

func endedAfterPing(c delivery.Connection) bool {
	return slices.ContainsFunc(c.Pings, func(at time.Duration) bool {
		waited := c.Closed - at
		return 0 < waited && waited <= bound.PingTimeout+time.Second
	})
}

// compareWithDefaults repeats the run r with clientv3's default settings. It adds the note implicitSettings to r if the repetition has a
// problem that r does not have, or gives no verdict.
func compareWithDefaults(ctx context.Context, e Engine, s Scenario, c Candidate, o Options, r *Result) {
	if isLab := o.OnWorkloadChange != nil; isLab {
		r.noteImplicitSettings("Stormwatch's keepalive or cap on the backoff may have helped, and the lab cannot repeat a session")
		return
	}

	c.Client = func(*clientv3.Config) {}
	s.onEnd = nil
	s.logTail = nil
	o.Logs = ""
	plain := executeWithSettings(ctx, e, s, c, o)
	r.Wall += plain.Wall

	isOtherProblem := func(v record.Verdict) bool { return !r.hasProblem(v) }
	switch {
	case !plain.hasVerdict():
		r.noteImplicitSettings("a repetition with clientv3's defaults gave no verdict: " + rank.Headline(plain.Cause))
		if r.Outcome == record.Passed {
			r.Stalled = plain.Stalled
		}
	case slices.ContainsFunc(plain.Failed(), isOtherProblem):
		r.noteImplicitSettings("the run failed with clientv3's defaults, in a way that it did not with Stormwatch's recommended settings")
	}
}

func (r *Result) hasVerdict() bool { return r.Outcome == record.Passed || r.Outcome == record.Failed }

// requireChosenSettings makes r not judged if it has no new failure, but may have relied on settings that the user has not chosen.
func (r *Result) requireChosenSettings() {
	isAccepted := r.Outcome == record.Passed || r.Known
	if i := slices.IndexFunc(r.Verdicts, isSettingsNote); isAccepted && i >= 0 {
		r.withdraw(record.NotJudged, "not tested: "+r.Verdicts[i].Evidence+"; "+settingsAdvice)
		r.Known = false
	}
}

func (r *Result) hasReliedOnOurSettings() bool {
	return slices.ContainsFunc(r.Verdicts, isSettingsNote)
}

func isSettingsNote(v record.Verdict) bool { return v.Finding == implicitSettings }
