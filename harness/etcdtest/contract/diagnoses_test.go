package contract_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/etcdtest/contract"
	"github.com/stormwatch/stormwatch/harness/internal/report/explain/snippets"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// This file checks that a cache keeps its diagnosis when it has a second habit, such as the check that explain recommends.

const services = "/services/"

// cacheOf returns a candidate that calls follow again and again.
func cacheOf(follow func(context.Context, *clientv3.Client, *snippets.Cache) error) harness.Candidate {
	return contract.NewCache("mine", entry, func(p contract.Process) (func() []string, func() error, error) {
		var cache snippets.Cache
		cache.Replace(map[string]string{})
		stop, err := startRetrying(p, func(ctx context.Context, c *clientv3.Client) error { return follow(ctx, c, &cache) })
		return func() []string { return slices.Collect(maps.Values(cache.Values())) }, stop, err
	})
}

func watchFromNow(ctx context.Context, c *clientv3.Client, cache *snippets.Cache) error {
	for response := range c.Watch(ctx, services, clientv3.WithPrefix()) {
		cache.Apply(response.Events)
	}
	return errors.New("the watch has ended")
}

func TestReadsBesideAWatchAreNoPolling(t *testing.T) {
	c := cacheOf(func(ctx context.Context, c *clientv3.Client, cache *snippets.Cache) error {
		go func() {
			for snippets.Pause(ctx, time.Second) {
				_, _, _ = snippets.Load(ctx, c, services) // only the traffic matters
			}
		}()
		return snippets.Follow(ctx, c, services, cache)
	})
	r := runScenario(t, "restored-after-outage", c, 1)
	require.Equal(t, []string{"revision-went-back"}, problemsOf(r), r)
	require.NotContains(t, r.String(), "It polls")
}

func TestIgnoredFirstReadIsDiagnosed(t *testing.T) {
	c := cacheOf(func(ctx context.Context, c *clientv3.Client, cache *snippets.Cache) error {
		if values, _, err := snippets.Load(ctx, c, services); err == nil {
			cache.Replace(values)
		}
		return watchFromNow(ctx, c, cache)
	})
	require.Equal(t, []string{"error-not-retried"}, problemsOf(runScenario(t, "reads-fail", c, 1)))
}

func TestWatchFromNowAfterAMoveMissesUpdates(t *testing.T) {
	testutil.SkipIfShort(t)
	c := cacheOf(func(ctx context.Context, c *clientv3.Client, cache *snippets.Cache) error {
		values, _, err := snippets.Load(ctx, c, services)
		if err != nil {
			return err
		}
		cache.Replace(values)
		for i := 0; ctx.Err() == nil; i++ {
			watchWhileMemberAnswers(ctx, c.Endpoints()[i%3], cache)
		}
		return nil
	})
	steps, err := schedule.Parse("watch alpha/leader; 5s for 60s HangDisk(alpha/leader); 9s for 50s Rest(alpha); until 70s")
	require.NoError(t, err)
	r := harness.Execute(t.Context(), virtual.New(t, 1), steps.Scenario("move"), c, harness.Options{Seed: 1})
	require.Contains(t, problemsOf(r), "missed-updates", r)
}

// watchWhileMemberAnswers watches through one member, until a linearizable read through that member takes 4 s.
func watchWhileMemberAnswers(ctx context.Context, endpoint string, cache *snippets.Cache) {
	member, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}, Context: ctx})
	if err != nil {
		return
	}
	defer member.Close()
	defer snippets.Start(ctx, func(ctx context.Context) { _ = watchFromNow(ctx, member, cache) })()

	for err == nil && snippets.Pause(ctx, time.Second) {
		probe, cancel := context.WithTimeout(ctx, 4*time.Second)
		_, err = member.Get(probe, "/probe", clientv3.WithCountOnly())
		cancel()
	}
}

func TestClientThatHandlesARestoreIsNotBlamedForIt(t *testing.T) {
	testutil.SkipIfShort(t)
	c := cacheOf(func(ctx context.Context, c *clientv3.Client, cache *snippets.Cache) error {
		ctx, restart := context.WithCancel(ctx)
		defer restart()
		go func() {
			var newest int64
			for snippets.Pause(ctx, time.Second) {
				if _, revision, err := snippets.Load(ctx, c, services); err == nil && revision < newest {
					restart()
				} else {
					newest = max(newest, revision)
				}
			}
		}()
		return snippets.Follow(ctx, c, services, cache)
	})
	steps, err := schedule.Parse("2s Backup(alpha); 10s Restore(alpha); 50s for 40s HangDisk(alpha/watched); until 100s")
	require.NoError(t, err)
	r := harness.Execute(t.Context(), virtual.New(t, 1), steps.Scenario("restore"), c, harness.Options{Seed: 1})
	require.Equal(t, []string{"stale-watch"}, problemsOf(r), r)
}
