package harness

import (
	"context"
	"reflect"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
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

// implicitSettings is the note on a run that did better with the recommended settings than it does with clientv3's defaults.
var implicitSettings = record.Verdict{
	Check: runstate.Start.String(), Outcome: record.Skipped, Rule: rule.Untested, Finding: "implicit settings",
	Evidence: "your service's settings of its etcd client: the run relied on a keepalive or a cap on the backoff that Stormwatch has " +
		"added, and that clientv3 lacks by default; " + settingsAdvice,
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

	hasVerdict := r.Outcome == record.Passed || r.Outcome == record.Failed
	switch {
	case use.Unwritten.Load():
		r.withdraw(record.NotJudged, managers.ErrUnwrittenSettings.Error())
		r.Usage = true
	case !use.Implicit.Load() || !hasVerdict:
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

// compareWithDefaults repeats the run r with clientv3's default settings. It adds the note implicitSettings to r if the repetition fails
// a check that r has not failed. If the repetition gives no verdict, a pass becomes not judged.
func compareWithDefaults(ctx context.Context, e Engine, s Scenario, c Candidate, o Options, r *Result) {
	// A session of the lab cannot be repeated.
	if isLab := o.OnWorkloadChange != nil; isLab {
		r.Verdicts = append(r.Verdicts, implicitSettings)
		return
	}

	c.Client = func(*clientv3.Config) {}
	s.onEnd = nil
	s.logTail = nil
	o.Logs = ""
	plain := Execute(ctx, e, s, c, o)
	r.Wall += plain.Wall

	isOtherCheck := func(check string) bool { return !slices.Contains(r.FailedChecks(), check) }
	switch {
	case plain.Outcome == record.NotJudged && r.Outcome == record.Passed:
		r.withdraw(record.NotJudged, "a repetition with clientv3's default settings gave no verdict; "+settingsAdvice+"\n"+plain.Cause)
		r.Stalled = plain.Stalled
	case slices.ContainsFunc(plain.FailedChecks(), isOtherCheck):
		r.Verdicts = append(r.Verdicts, implicitSettings)
	}
}

// RequireChosenSettings makes r not judged if it has no new failure, but has relied on settings that the user has not chosen. Call it after
// setting Known, because a known failure would otherwise hide that.
func (r *Result) RequireChosenSettings() {
	isAccepted := r.Outcome == record.Passed || r.Known
	if isAccepted && r.hasReliedOnOurSettings() {
		r.withdraw(record.NotJudged, "not tested: "+implicitSettings.Evidence)
		r.Known = false
	}
}

func (r *Result) hasReliedOnOurSettings() bool {
	return slices.ContainsFunc(r.Verdicts, func(v record.Verdict) bool { return v.Finding == implicitSettings.Finding })
}
