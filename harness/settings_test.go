package harness_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

const settingsKey = "/config/limit"

func watchSettingsKey(ctx context.Context, client *clientv3.Client) error {
	list, err := client.Get(ctx, settingsKey)
	if err != nil {
		return err
	}
	for range client.Watch(ctx, settingsKey, clientv3.WithRev(list.Header.Revision+1)) {
	}
	return nil
}

// watchWithOwnClient uses only the endpoints and the login of the client that it is handed.
func watchWithOwnClient(ctx context.Context, handed *clientv3.Client) error {
	config := clientv3.Config{Endpoints: handed.Endpoints(), Username: handed.Username, Password: handed.Password}
	harness.RecommendedSettings(&config)
	client, err := clientv3.New(config)
	if err != nil {
		return err
	}
	defer client.Close()
	return watchSettingsKey(ctx, client)
}

// withOwnDialOptions makes the code of c build its client from Stormwatch's configuration, but without the dial options.
func withOwnDialOptions(c harness.Candidate) harness.Candidate {
	c.New = func(s harness.Setup) (harness.Manager, error) {
		follow := func(ctx context.Context, target harness.Target, _ func(harness.View)) error {
			config := s.ClientConfig()(target)
			config.DialOptions = target.DialOptions
			client, err := clientv3.New(config)
			if err != nil {
				return err
			}
			defer client.Close()
			return watchSettingsKey(ctx, client)
		}
		return harness.Mirror{FollowTarget: follow}.New(s)
	}
	return c
}

func settingsCandidate(run func(context.Context, *clientv3.Client) error, settings func(*clientv3.Config)) harness.Candidate {
	c := harness.NewClient("mine", run, harness.Keys(map[string]string{settingsKey: "17"}))
	c.Client = settings
	return c
}

// faultOfOneMember returns a scenario in which a fault hits the only member for some time.
func faultOfOneMember(length time.Duration, newFault func(*harness.Member) fault.Fault) harness.Scenario {
	return harness.Scenario{Name: "settings", Clusters: []harness.Spec{{Name: "alpha", Members: 1}}, Body: func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager()
		injected := w.Inject(newFault(alpha.Leader()))
		w.Sleep(length)
		injected.Heal()
		w.RequireFresh(alpha)
	}}
}

var (
	needsKeepalive = faultOfOneMember(time.Minute, func(m *harness.Member) fault.Fault { return fault.HalfOpen(m) })
	needsCap       = faultOfOneMember(200*time.Second, func(m *harness.Member) fault.Fault { return fault.Reset(m) })
	needsNothing   = faultOfOneMember(7*time.Second, func(m *harness.Member) fault.Fault { return fault.Reset(m) })
)

func TestPassThatNeedsOurSettingsIsNotJudged(t *testing.T) {
	testutil.SkipIfShort(t)
	const advice = "c.Client = harness.RecommendedSettings"
	withPassword := needsNothing
	withPassword.Clusters = []harness.Spec{{Name: "alpha", Members: 1, Auth: true}}

	for name, c := range map[string]struct {
		scenario harness.Scenario
		run      func(context.Context, *clientv3.Client) error
		settings func(*clientv3.Config)
		want     record.Outcome
		cause    string
	}{
		"our keepalive":         {needsKeepalive, watchSettingsKey, nil, record.NotJudged, advice},
		"our backoff":           {needsCap, watchSettingsKey, nil, record.NotJudged, advice},
		"the defaults pass too": {needsNothing, watchSettingsKey, nil, record.Passed, ""},
		"chosen settings":       {needsKeepalive, watchSettingsKey, harness.RecommendedSettings, record.Passed, ""},
		"chosen defaults":       {needsKeepalive, watchSettingsKey, func(*clientv3.Config) {}, record.Failed, ""},
		"an own client":         {needsKeepalive, watchWithOwnClient, nil, record.Passed, ""},
		"unwritten settings":    {needsNothing, watchSettingsKey, harness.UnwrittenSettings, record.NotJudged, "write the function Client"},
		"unwritten, but unused": {withPassword, watchWithOwnClient, harness.UnwrittenSettings, record.Passed, ""},
	} {
		t.Run(name, func(t *testing.T) {
			r := harness.Execute(t.Context(), virtual.New(t, 1), c.scenario, settingsCandidate(c.run, c.settings), harness.Options{Seed: 1})
			require.Equal(t, c.want, r.Outcome, r.String())
			require.Contains(t, r.Cause, c.cause)
		})
	}
}

func TestKnownFailureDoesNotHideOurSettings(t *testing.T) {
	testutil.SkipIfShort(t)
	c := settingsCandidate(watchSettingsKey, nil)
	c.Check = func(context.Context, string, *clientv3.Client) error { return context.Canceled }

	r := harness.Execute(t.Context(), virtual.New(t, 1), needsKeepalive, c, harness.Options{Seed: 1})
	require.Equal(t, record.Failed, r.Outcome, "a failure still counts: %s", r)

	r = harness.Execute(t.Context(), virtual.New(t, 1), needsKeepalive, c, harness.Options{Seed: 1, Known: "end state"})
	require.Equal(t, record.NotJudged, r.Outcome, r.String())
	require.False(t, r.Known)
}

func TestKnownProblemOfTheSameCheckHidesNothing(t *testing.T) {
	testutil.SkipIfShort(t)
	s, err := schedule.Parse("cluster alpha 3; watch alpha/leader; 5s for 30s HangDisk(alpha/leader); 50s for 60s HalfOpen(alpha/watched)")
	require.NoError(t, err)
	execute := func(settings func(*clientv3.Config)) *harness.Result {
		c := settingsCandidate(watchSettingsKey, settings)
		return harness.Execute(t.Context(), virtual.New(t, 1), s.Scenario("two-faults"), c, harness.Options{Seed: 1, Known: "stale-watch"})
	}

	r := execute(harness.RecommendedSettings)
	require.True(t, r.Known, r.String())

	r = execute(nil)
	require.Equal(t, record.NotJudged, r.Outcome, r.String())
	require.Contains(t, r.Cause, "failed with clientv3's defaults")
}

func TestRepetitionWithoutVerdictConfirmsNothing(t *testing.T) {
	testutil.SkipIfShort(t)
	for name, checkErr := range map[string]error{"a pass": nil, "a known failure": context.Canceled} {
		t.Run(name, func(t *testing.T) {
			isRepetition := false
			s := needsKeepalive
			s.Body = func(w *harness.World) {
				if isRepetition {
					w.Abort(errors.New("no space left"))
				}
				isRepetition = true
				needsKeepalive.Body(w)
			}
			c := settingsCandidate(watchSettingsKey, nil)
			c.Check = func(context.Context, string, *clientv3.Client) error { return checkErr }

			r := harness.Execute(t.Context(), virtual.New(t, 1), s, c, harness.Options{Seed: 1, Known: "end state"})
			require.Equal(t, record.NotJudged, r.Outcome, r.String())
			require.Regexp(t, "gave no verdict.*no space left.*RecommendedSettings", r.Cause)
		})
	}
}

func TestOwnDialOptionsDoNotHideOurSettings(t *testing.T) {
	testutil.SkipIfShort(t)
	for cause, settings := range map[string]func(*clientv3.Config){
		"RecommendedSettings":       nil,
		"write the function Client": harness.UnwrittenSettings,
	} {
		t.Run(cause, func(t *testing.T) {
			c := withOwnDialOptions(settingsCandidate(watchSettingsKey, settings))
			r := harness.Execute(t.Context(), virtual.New(t, 1), needsKeepalive, c, harness.Options{Seed: 1})
			require.Equal(t, record.NotJudged, r.Outcome, r.String())
			require.Contains(t, r.Cause, cause)
		})
	}
}

func TestLabNeedsChosenSettingsWithoutRepeating(t *testing.T) {
	testutil.SkipIfShort(t)
	options := harness.Options{Seed: 1, OnWorkloadChange: func(what string) {}}
	r := harness.Execute(t.Context(), virtual.New(t, 1), needsKeepalive, settingsCandidate(watchSettingsKey, nil), options)
	require.Equal(t, record.NotJudged, r.Outcome, r.String())
	require.Contains(t, r.Cause, "the lab cannot repeat a session")
}

func TestTrialsAreRepeatedOnlyUnderALimit(t *testing.T) {
	testutil.SkipIfShort(t)
	all := scenarios.All()
	trials := all[slices.IndexFunc(all, func(s harness.Scenario) bool { return s.Name == "request-faults" })]

	for limit, want := range map[time.Duration]record.Outcome{0: record.Passed, time.Minute: record.NotJudged} {
		t.Run(limit.String(), func(t *testing.T) {
			c := settingsCandidate(watchSettingsKey, nil)
			c.Within.Any = limit
			newManager := c.New
			c.New = func(s harness.Setup) (harness.Manager, error) {
				if s.ClientConfig()(harness.Target{}).DialKeepAliveTime == 0 {
					return nil, errors.New("this client fails with clientv3's defaults")
				}
				return newManager(s)
			}

			r := harness.Execute(t.Context(), virtual.New(t, 1), trials, c, harness.Options{Seed: 1, Trials: 1})
			require.Equal(t, want, r.Outcome, r.String())
			require.Equal(t, limit > 0, strings.Contains(r.Cause, "failed with clientv3's defaults"), r.Cause)
		})
	}
}

func TestRecommendedSettingsFollowTheTiming(t *testing.T) {
	var got time.Duration
	c := settingsCandidate(watchSettingsKey, harness.RecommendedSettings)
	c.Timing = func(harness.ManagerTiming) harness.ManagerTiming {
		return harness.ManagerTiming{KeepAlive: 11 * time.Second}
	}
	newManager := c.New
	c.New = func(s harness.Setup) (harness.Manager, error) {
		got = s.ClientConfig()(harness.Target{}).DialKeepAliveTimeout
		return newManager(s)
	}

	harness.Execute(t.Context(), virtual.New(t, 1), needsNothing, c, harness.Options{Seed: 1})
	require.Equal(t, time.Second, got)
}
