package guard_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/point"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

// busyRate is how many writes a second the cluster of a quietClient gets.
const busyRate = 5

// quietClient watches 1.2 MB and an empty prefix on a follower. Neither changes, but the rest of the cluster does.
type quietClient struct {
	*testClient
	etcd   *etcdtest.Cluster
	member *harness.Member
	tap    testcluster.Tap
}

// runQuietClient calls body half a minute after the client's last read of all keys.
func runQuietClient(t *testing.T, body func(*testing.T, *quietClient)) {
	testutil.SkipIfShort(t)
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		for i := range 12 {
			etcd.Put(fmt.Sprint(servicePrefix, i), strings.Repeat("x", 100_000))
		}

		followers := etcd.Cluster().Followers()
		c := &quietClient{etcd: etcd, member: followers[0]}
		c.testClient = start(t, guard.Config{
			Endpoints:   etcd.Endpoints(followers[0], followers[1], etcd.Leader()),
			DialOptions: c.tap.DialOptions(),
			Options:     guard.Options{CompareInterval: 4 * time.Minute},
		})

		var writer sync.WaitGroup
		defer writer.Wait()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		client := etcd.Client(etcd.Leader())
		writer.Go(func() {
			for guard.Pause(ctx, time.Second/busyRate) {
				_, _ = client.Put(ctx, "/elsewhere", "x")
			}
		})

		time.Sleep(30*time.Second + 500*time.Millisecond)
		c.tap.Take()
		body(t, c)
	})
}

func (c *quietClient) revision(t *testing.T) int64 {
	response, err := c.etcd.DirectClient().Get(t.Context(), "/elsewhere")
	require.NoError(t, err)
	return response.Header.Revision
}

func (c *quietClient) compact(t *testing.T) {
	_, err := c.etcd.DirectClient().Compact(t.Context(), c.revision(t))
	require.NoError(t, err)
}

// requireChangeWithin changes a key of the large watch, and waits for that.
func (c *quietClient) requireChangeWithin(t *testing.T, limit time.Duration) {
	_, err := c.etcd.Client(c.etcd.Leader()).Put(t.Context(), servicePrefix+"0", "new")
	require.NoError(t, err)
	c.etcd.Eventually(limit, func() bool { return c.view().Services[servicePrefix+"0"].Value == "new" })
}

func TestMovesAndScoutsStartAtRecentRevision(t *testing.T) {
	for name, inject := range map[string]func(*quietClient){
		"one late member": func(c *quietClient) { c.etcd.Inject(fault.Freeze(c.member)) },
		"all members late": func(c *quietClient) {
			for _, m := range c.etcd.Cluster().Members() {
				c.etcd.Inject(fault.DropProgress(m))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			runQuietClient(t, func(t *testing.T, c *quietClient) {
				before := c.revision(t)
				inject(c)
				time.Sleep(9 * time.Second)

				cost := c.tap.Take()
				require.NotEmpty(t, cost.Starts)
				require.Less(t, before-slices.Min(cost.Starts), int64(3*busyRate), "revisions from before the fault")
				require.Zero(t, cost.Values)
			})
		})
	}
}

// The empty watch leaves at once, and quarantines the member.
func TestDefragmentationAfterCompactionCausesNoReread(t *testing.T) {
	for _, gap := range []time.Duration{0, 5 * time.Second} {
		t.Run(gap.String(), func(t *testing.T) {
			runQuietClient(t, func(t *testing.T, c *quietClient) {
				c.compact(t)
				time.Sleep(gap)
				c.etcd.Inject(fault.Defragment(c.member, 4*time.Second))

				c.requireChangeWithin(t, 5*time.Second)
				time.Sleep(15 * time.Second)
				require.Zero(t, c.tap.Take().Values)
				require.True(t, c.view().Healthy)
			})
		})
	}
}

// The watch is behind all the time, and so its own progress revision is seconds old.
func TestScoutOfQuietPrefixFindsRecoveredMember(t *testing.T) {
	runQuietClient(t, func(t *testing.T, c *quietClient) {
		heals := map[string]func(){}
		for _, m := range c.etcd.Cluster().Members() {
			heals[c.etcd.Endpoints(m)[0]] = c.etcd.Inject(delayProgress{m})
		}
		time.Sleep(20 * time.Second)

		c.tap.Take()
		before := c.revision(t)
		time.Sleep(3 * time.Second)
		require.GreaterOrEqual(t, slices.Min(c.tap.Take().Starts), before-1, "where the scouts began")

		late := c.services.Status().Endpoint
		delete(heals, late)
		for _, heal := range heals {
			heal()
		}
		time.Sleep(5 * time.Second)
		require.NotEqual(t, late, c.services.Status().Endpoint)
	})
}

// delayProgress delays a member's progress responses for longer than a grace.
type delayProgress struct{ member *harness.Member }

func (delayProgress) Name() string   { return "DelayProgress" }
func (delayProgress) String() string { return "DelayProgress" }

func (d delayProgress) Resolve(*harness.World) (harness.Plan, error) {
	delay := point.Decision{Kind: point.Delay, Delay: 900 * time.Millisecond}
	return harness.Plan{Switches: []harness.Switch{{Member: d.member, Point: point.ProgressResponse, Decision: delay}}}, nil
}

// Whichever member would be the next witness, it is stalled in one of the runs.
func TestStalledWitnessCausesNoReread(t *testing.T) {
	for i := range 2 {
		runQuietClient(t, func(t *testing.T, c *quietClient) {
			others := []*harness.Member{c.etcd.Leader(), c.etcd.Cluster().Followers()[1]}
			c.compact(t)
			healMember := c.etcd.Inject(fault.DropProgress(c.member))
			time.Sleep(600 * time.Millisecond) // the probe has been answered, and its grace is running
			healOther := c.etcd.Inject(fault.Blackhole(others[i]))
			time.Sleep(4 * time.Second)
			healMember()
			healOther()

			time.Sleep(15 * time.Second)
			require.Zero(t, c.tap.Take().Values)
		})
	}
}

func TestMemberThatHangsAfterCompactionIsLeft(t *testing.T) {
	for gap, limit := range map[time.Duration]time.Duration{0: 11 * time.Second, 5 * time.Second: 2 * time.Second} {
		t.Run(gap.String(), func(t *testing.T) {
			runQuietClient(t, func(t *testing.T, c *quietClient) {
				c.compact(t)
				time.Sleep(gap)
				c.etcd.Inject(fault.HangApply(c.member))
				c.requireChangeWithin(t, limit)
			})
		})
	}
}
