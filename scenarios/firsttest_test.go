package scenarios_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

// This file tests what a new user sees after wrapping their etcd code in an adapter like the one that stormwatch init generates.

type runFunc = func(context.Context, *clientv3.Client) error

func initAdapter(run runFunc) harness.Candidate {
	return harness.NewClient("mine", run, harness.Keys(map[string]string{"/config/limit": "17"}))
}

// plainWatcher returns code that reads a prefix and watches it, and starts again a second after any error.
func plainWatcher(prefix string) runFunc {
	return func(ctx context.Context, client *clientv3.Client) error {
		for ; ctx.Err() == nil; pause(ctx, time.Second) {
			reading, cancel := context.WithTimeout(ctx, 5*time.Second)
			list, err := client.Get(reading, prefix, clientv3.WithPrefix())
			cancel()
			if err != nil {
				continue
			}
			for range client.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(list.Header.Revision+1)) {
			}
		}
		return nil
	}
}

// withOwnClient returns code that builds its own client from config, with no password, and passes it to run.
func withOwnClient(config clientv3.Config, run runFunc) runFunc {
	return func(ctx context.Context, given *clientv3.Client) error {
		config := config
		config.Endpoints = given.Endpoints()
		client, err := clientv3.New(config)
		if err != nil {
			return err
		}
		defer client.Close()
		return run(ctx, client)
	}
}

// readsUnderMutex is client code that holds a mutex during its requests. Virtual time cannot advance while a goroutine waits for a mutex,
// so the run gets stuck as soon as a request hangs.
func readsUnderMutex(ctx context.Context, client *clientv3.Client) error {
	var mu sync.Mutex
	for range 2 {
		go func() {
			for ; ctx.Err() == nil; pause(ctx, time.Second) {
				mu.Lock()
				_, _ = client.Get(ctx, "/other")
				mu.Unlock()
			}
		}()
	}
	return plainWatcher("/config/")(ctx, client)
}

// registersOnly keeps a key under a lease, and reads nothing.
func registersOnly(ctx context.Context, client *clientv3.Client) error {
	session, err := concurrency.NewSession(client)
	if err != nil {
		return err
	}
	defer session.Close()
	_, err = client.Put(ctx, "/members/me", "", clientv3.WithLease(session.Lease()))
	<-ctx.Done()
	return err
}

func givesUpWithoutSettings(ctx context.Context, client *clientv3.Client) error {
	_, err := client.Get(ctx, "/settings")
	return cmp.Or(err, errors.New("no settings"))
}

// Each row is a user's test whose output is checked. Most of those tests fail on purpose, so each runs in a child process.
func TestOutputOfAFirstGoTest(t *testing.T) {
	testutil.Long(t)
	const (
		transcript = `manager started`
		requestRow = `\ds  \w+\.go:\d+ +Watch /config/\* +m\d  `
	)
	ownClient := withOwnClient(clientv3.Config{}, plainWatcher("/config/"))

	for _, c := range []struct {
		name      string
		run       runFunc
		scenarios []string
		only      string // the scenario that -run selects
		env       string
		calls     int // how often the test calls scenarios.Test, if that is more than once
		verbose   bool
		maxLines  int
		counts    map[string]int // how often each regular expression matches the output
	}{
		{
			name: "several scenarios print each problem with its fix and command", run: ownClient, scenarios: []string{"pull-request"},
			maxLines: 80,
			counts: map[string]int{
				`/hung-leader-disk .*\n.*: stale-watch: .*\n +Fix: .*\n +again: .*hung-leader-disk.*\n +--- FAIL`: 1,
				`scenarios: \d+ passed, 5 failed, 0 not judged, \d+ skipped`:                                      1,
				`skipped \(owner-blackholed, standby-takes-over, owner-reloaded\): `:                              1,
				`not tested \(compacted-then-isolated\): failover`:                                                1,
				transcript: 0, requestRow: 0, `etcd-client`: 0, `not tested \(reads-fail`: 0,
			},
		},
		{
			name: "one selected scenario prints its evidence and transcript", run: ownClient, scenarios: []string{"pull-request"},
			only: "hung-leader-disk", counts: map[string]int{`freshness: its data`: 1, transcript: 1, requestRow: 1},
		},
		{
			name: "prints the transcript if -run selects a scenario of the second call of Test",
			run:  ownClient, scenarios: []string{"pull-request"},
			calls: 2, only: "hung-leader-disk#01", counts: map[string]int{transcript: 1},
		},
		{
			name: "fails if every scenario was skipped, and says why", run: registersOnly, verbose: true,
			scenarios: []string{"reads-fail", "compacted-while-away"},
			counts: map[string]int{
				`skipped \(reads-fail, compacted-while-away\): the scenario is about watches`: 1,
				`nothing was tested, since every run was skipped`:                             1,
				`(?m)^FAIL$`: 1,
			},
		},
		{
			name: "a client that returns an error also learns that it reads undeclared keys", run: givesUpWithoutSettings,
			scenarios: []string{"leader-moved", "no-leader"},
			counts:    map[string]int{`returned: no settings; it reads /settings, but its keys are /config/limit`: 1},
		},
		{
			name: "prints the log of clientv3 if ETCD_CLIENT_DEBUG is set", run: ownClient, scenarios: []string{"reads-fail"},
			env: "ETCD_CLIENT_DEBUG=warn", counts: map[string]int{`(?s)"logger":"etcd-client".*`: 1},
		},
		{
			name: "reports only once that the client reads other keys than it declares",
			run:  plainWatcher("/settings/"), scenarios: []string{"pull-request"},
			counts: map[string]int{`it reads /settings/\*?, but its keys are /config/limit`: 1, `0 passed, 0 failed, \d+ not judged`: 1},
		},
		{
			name: "with -v a run that is not judged refers to an earlier run with the same cause",
			run:  plainWatcher("/settings/"), verbose: true,
			scenarios: []string{"leader-moved", "no-leader"},
			counts:    map[string]int{`no-leader was not judged, for the same reason as leader-moved`: 1},
		},
		{
			name: "prints the advice once if a mutex stops virtual time in several runs", run: readsUnderMutex,
			scenarios: []string{"leader-moved", "client-blackholed", "no-leader"},
			counts:    map[string]int{`1 passed, 0 failed, 2 not judged`: 1, `use stormwatch test`: 1},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			if os.Getenv(userTestVariable) != "" {
				for range max(1, c.calls) {
					scenarios.Test(t, initAdapter(c.run), scenarios.Options{Scenarios: c.scenarios})
				}
				return
			}

			pattern := "^" + strings.ReplaceAll(t.Name(), "/", "$/^") + "$"
			if c.only != "" {
				pattern += "/^" + c.only + "$"
			}
			child := exec.CommandContext(t.Context(), os.Args[0], "-test.run="+pattern, "-test.v="+strconv.FormatBool(c.verbose))
			child.Env = append(os.Environ(), userTestVariable+"=yes", cmp.Or(c.env, "ETCD_CLIENT_DEBUG="))
			output, _ := child.CombinedOutput()

			for expression, want := range c.counts {
				assert.Len(t, regexp.MustCompile(expression).FindAll(output, -1), want, "%s in:\n%s", expression, output)
			}
			if c.maxLines > 0 {
				assert.LessOrEqual(t, strings.Count(string(output), "\n"), c.maxLines, "%s", output)
			}
		})
	}
}

// failureLog is a testing.TB that records the messages that it gets, and ignores failures.
type failureLog struct {
	testing.TB
	messages []string
}

func (l *failureLog) Fail()                             {}
func (l *failureLog) Log(args ...any)                   { l.messages = append(l.messages, fmt.Sprint(args...)) }
func (l *failureLog) Error(args ...any)                 { l.Log(args...) }
func (l *failureLog) Errorf(format string, args ...any) { l.Log(fmt.Sprintf(format, args...)) }

func TestFailureOfFurtherSeedsIsMentionedOnce(t *testing.T) {
	testutil.SkipIfShort(t)
	if testutil.Delegated(t) {
		return
	}
	log := &failureLog{TB: t}
	together := harness.NewSuite()
	together.Stories["stale-watch"] = "an-earlier-scenario"
	s := scenarioByName(t, "hung-leader-disk")

	for seed := range uint64(3) {
		harness.Run(log, virtual.New(t, seed), s, initAdapter(plainWatcher("/config/")), harness.Options{Seed: seed, Suite: together})
	}

	require.Equal(t, []string{"hung-leader-disk FAILED: stale-watch (see an-earlier-scenario)"}, log.messages)
}

func executeAdapter(t *testing.T, scenario string, run runFunc) *harness.Result {
	t.Helper()
	return harness.Execute(t.Context(), virtual.New(t, 1), scenarioByName(t, scenario), initAdapter(run), harness.Options{Seed: 1})
}

func TestKeyThatIsGivenUpAfterAnOutageFails(t *testing.T) {
	testutil.SkipIfShort(t)
	if testutil.Delegated(t) {
		return
	}

	r := executeAdapter(t, "registration-lease-lost", func(ctx context.Context, client *clientv3.Client) error {
		session, err := concurrency.NewSession(client, concurrency.WithTTL(10))
		if err != nil {
			return err
		}
		if _, err := client.Put(ctx, "/members/me", "", clientv3.WithLease(session.Lease())); err != nil {
			return err
		}
		untilSessionEnds(ctx, session)

		// Dial often, so that the key is given up before the control client holds a lease again.
		for isDeleted := false; !isDeleted && ctx.Err() == nil; {
			client.ActiveConnection().ResetConnectBackoff()
			deleting, cancel := context.WithTimeout(ctx, time.Second)
			_, err := client.Delete(deleting, "/members/me")
			cancel()
			isDeleted = err == nil
		}
		_ = session.Close()
		<-ctx.Done()
		return nil
	})
	require.Equal(t, []string{"own keys"}, r.FailedChecks(), r)
}

func TestKeyThatIsAlsoGivenUpWithoutAFaultIsNotTested(t *testing.T) {
	testutil.SkipIfShort(t)
	if testutil.Delegated(t) {
		return
	}

	// The key stands for a task, which ends when the lease is lost, or else after 15 s.
	task := initAdapter(func(ctx context.Context, client *clientv3.Client) error {
		session, err := concurrency.NewSession(client, concurrency.WithTTL(10))
		if err != nil {
			return err
		}
		if _, err := client.Put(ctx, "/tasks/mine", "", clientv3.WithLease(session.Lease())); err != nil {
			return err
		}

		working, cancel := context.WithTimeout(ctx, 15*time.Second)
		defer cancel()
		untilSessionEnds(working, session)
		_, _ = client.Delete(ctx, "/tasks/mine")
		_ = session.Close()
		<-ctx.Done()
		return nil
	})
	s := harness.Scenario{Name: "a-test", Clusters: []harness.Spec{{Name: "alpha", Members: 1}}, Body: func(w *harness.World) {
		w.StartManager()
		w.Inject(fault.LoseLease(w.Cluster("alpha")))
		w.Sleep(30 * time.Second)
	}}

	r := harness.Execute(t.Context(), virtual.New(t, 1), s, task, harness.Options{Seed: 1})
	require.Equal(t, record.Passed, r.Outcome, r)
	require.Contains(t, r.String(), "not tested: whether it meant to give up a lost key")
}

func TestDeposedLeaderMayGiveUpItsKey(t *testing.T) {
	testutil.SkipIfShort(t)
	if testutil.Delegated(t) {
		return
	}

	lead := func(ctx context.Context, client *clientv3.Client) {
		session, err := concurrency.NewSession(client, concurrency.WithTTL(10), concurrency.WithContext(ctx))
		if err != nil {
			return
		}
		defer revokeUntilAnswered(ctx, client, session.Lease())

		if concurrency.NewElection(session, "/election").Campaign(ctx, "") == nil {
			_, _ = client.Put(ctx, fmt.Sprintf("/primary/%x", session.Lease()), "", clientv3.WithLease(session.Lease()))
			untilSessionEnds(ctx, session)
		}
	}
	candidate := initAdapter(func(ctx context.Context, client *clientv3.Client) error {
		for ctx.Err() == nil {
			lead(ctx, client)
		}
		return nil
	})

	s := harness.Scenario{Name: "a-test", Clusters: []harness.Spec{{Name: "alpha", Members: 3}}, Body: func(w *harness.World) {
		w.StartManager()
		w.StartRival()
		cutOff := w.Inject(fault.BlackholeManager(w.Cluster("alpha"), 1))
		w.Sleep(15 * time.Second)
		cutOff.Heal()
		w.Sleep(100 * time.Second)
	}}

	r := harness.Execute(t.Context(), virtual.New(t, 1), s, candidate, harness.Options{Seed: 1})
	require.Equal(t, record.Passed, r.Outcome, r)
	require.Contains(t, r.String(), "whether it meant to give up a lost key")
}

// revokeUntilAnswered repeats a revocation until etcd has answered it, or ctx has ended. It always tries once.
func revokeUntilAnswered(ctx context.Context, client *clientv3.Client, lease clientv3.LeaseID) {
	for {
		revoking, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		_, err := client.Revoke(revoking, lease)
		cancel()
		if err == nil || errors.Is(err, rpctypes.ErrLeaseNotFound) || ctx.Err() != nil {
			return
		}
		time.Sleep(time.Second)
	}
}

func TestClientThatNeverLogsInIsSkipped(t *testing.T) {
	testutil.SkipIfShort(t)
	if testutil.Delegated(t) {
		return
	}

	r := executeAdapter(t, "auth-token-expired", withOwnClient(clientv3.Config{Logger: zap.NewNop()}, plainWatcher("/config/")))
	require.Equal(t, record.Skipped, r.Outcome, r)
	require.Contains(t, r.Cause, "the client never read a key or renewed a lease; that cluster needs a login")

	r = executeAdapter(t, "auth-token-expired", plainWatcher("/config/"))
	require.Equal(t, record.Passed, r.Outcome, r)
}

func sleepForAnHour() { time.Sleep(time.Hour) }

func TestTimerThatFiresAfterClose(t *testing.T) {
	testutil.SkipIfShort(t)
	if testutil.Delegated(t) {
		return
	}
	withTimer := func(f func()) runFunc {
		return func(ctx context.Context, client *clientv3.Client) error {
			defer time.AfterFunc(20*time.Second, f)
			return plainWatcher("/config/")(ctx, client)
		}
	}

	r := executeAdapter(t, "leader-moved", withTimer(sleepForAnHour))
	require.Equal(t, record.Passed, r.Outcome, r)
	require.Regexp(t, `not tested: whether \S+sleepForAnHour at \S+ ever returns`, r.String())

	r = executeAdapter(t, "leader-moved", withTimer(func() { go sleepForAnHour() }))
	require.Equal(t, record.NotJudged, r.Outcome, r)
	require.Regexp(t, `sleepForAnHour at \S+firsttest_test.go:\d+; .*stop any timer`, r.Cause)
	require.NotEqual(t, harness.SkipReason(r.Cause), harness.SkipReason(strings.ReplaceAll(r.Cause, "sleepForAnHour", "another")))
}

func TestNoKeepaliveFailsOnlyTheUsersOwnSettings(t *testing.T) {
	testutil.SkipIfShort(t)
	if testutil.Delegated(t) {
		return
	}
	blackholed := scenarioByName(t, "client-blackholed")
	watch := harness.NewClient("mine", plainWatcher("/config/"), harness.Keys(map[string]string{"/config/limit": "17"}))

	r := execute(t, blackholed, watch)
	require.Equal(t, record.NotJudged, r.Outcome, r)
	require.Contains(t, r.String(), "not tested: your service's settings")

	watch.Client = clientv3Defaults
	r = execute(t, blackholed, watch)
	require.Contains(t, r.String(), "no-keepalive")
	require.NotContains(t, r.String(), "your service's settings")

	// Code that builds its own client is judged by that one.
	config := clientv3.Config{DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: 3 * time.Second, Logger: zap.NewNop()}
	r = executeAdapter(t, "client-blackholed", withOwnClient(config, plainWatcher("/config/")))
	require.Equal(t, record.Passed, r.Outcome, r)
	config.DialKeepAliveTimeout = time.Minute
	r = executeAdapter(t, "client-blackholed", withOwnClient(config, plainWatcher("/config/")))
	require.Contains(t, r.String(), "no-keepalive")
}

// clientv3Defaults is the Client of a service that sets nothing.
func clientv3Defaults(*clientv3.Config) {
}

func TestOwnWithoutLocksDoesNotExcuseTheBackoff(t *testing.T) {
	testutil.SkipIfShort(t)
	if testutil.Delegated(t) {
		return
	}
	c := initAdapter(nil)
	mirror := harness.Mirror{
		FollowTarget: func(ctx context.Context, target harness.Target, _ func(harness.View)) error {
			config := target.Config()
			config.Logger = zap.NewNop()
			client, err := clientv3.New(config)
			if err != nil {
				return err
			}
			defer client.Close()
			return plainWatcher("/config/")(ctx, client)
		},
		Own: func(context.Context, *clientv3.Client, harness.Lock, func(bool)) error { return nil },
	}
	c.New = mirror.New

	r := harness.Execute(t.Context(), virtual.New(t, 1), scenarioByName(t, "long-outages"), c, harness.Options{Seed: 1})
	require.Contains(t, r.String(), "long-backoff")
}

func TestCleanedUpKeyMustReturnInTime(t *testing.T) {
	testutil.SkipIfShort(t)
	if testutil.Delegated(t) {
		return
	}

	names := []string{"/services/web-cqtnd", "/services/web-xwbpl"}
	for name, c := range map[string]struct {
		key   func() string
		pause time.Duration
	}{
		"it returns late": {func() string { return "/services/web" }, time.Minute},
		"it never returns, and its name differs between runs": {func() string {
			slices.Reverse(names)
			return names[0]
		}, time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			client := initAdapter(func(ctx context.Context, client *clientv3.Client) error {
				for key := c.key(); ctx.Err() == nil; {
					session, err := concurrency.NewSession(client, concurrency.WithTTL(10))
					if err != nil {
						return err
					}
					_, _ = client.Put(ctx, key, "", clientv3.WithLease(session.Lease()))
					untilSessionEnds(ctx, session)
					_, _ = client.Delete(ctx, key)
					_ = session.Close()

					select {
					case <-ctx.Done():
					case <-time.After(c.pause):
					}
				}
				return nil
			})
			s := harness.Scenario{Name: "a-test", Clusters: []harness.Spec{{Name: "alpha", Members: 1}}, Body: func(w *harness.World) {
				w.StartManager()
				w.Sleep(5 * time.Second)
				w.Inject(fault.LoseLease(w.Cluster("alpha")))
				w.Sleep(2 * time.Minute)
			}}

			r := harness.Execute(t.Context(), virtual.New(t, 1), s, client, harness.Options{Seed: 1})
			require.Equal(t, []string{"own keys"}, r.FailedChecks(), r)
		})
	}
}

func TestWatchInAClusterThatIsAddedLateIsJudged(t *testing.T) {
	testutil.SkipIfShort(t)
	if testutil.Delegated(t) {
		return
	}

	r := executeAdapter(t, "reads-fail", plainWatcher("/config/"))
	require.Equal(t, record.Passed, r.Outcome, r)
}
