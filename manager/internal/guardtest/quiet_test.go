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
	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

// busyRate is how many times a second runQuietClient writes a key that no watch covers.
const busyRate = 5

// quietClient has two watches on a follower: one of a prefix with 1.2 MB of values, and one of an empty prefix. Neither prefix changes, but
// other keys of the cluster are written all the time.
type quietClient struct {
	*testClient
	etcd   *etcdtest.Cluster
	member *harness.Member
	tap    testcluster.Tap
}

// runQuietClient starts a cluster and a quietClient, and calls body 30 s after the client has read its keys.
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

// requireChangeWithin writes a key under servicePrefix, and requires the client's watch to show the new value within limit.
func (c *quietClient) requireChangeWithin(t *testing.T, limit time.Duration) {
	_, err := c.etcd.Client(c.etcd.Leader()).Put(t.Context(), servicePrefix+"0", "new")
	require.NoError(t, err)
	c.etcd.Eventually(limit, func() bool { return c.view().Services[servicePrefix+"0"].Value == "new" })
}

func TestMovesAndScoutsStartAtRecentRevision(t *testing.T) {
	for name, inject := range map[string]func(*quietClient){
		"a watch that leaves a frozen member resumes at a recent revision": func(c *quietClient) { c.etcd.Inject(fault.Freeze(c.member)) },
		"trial watches on other members start at a recent revision if no member reports progress": func(c *quietClient) {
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

// When the member starts to defragment, the watch of the empty prefix leaves at once and quarantines the member. The watch of the large
// prefix must get through the compaction and the defragmentation without reading its values again.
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

// All members delay their progress responses, so the watch's last progress revision is always seconds old. The scouts, which are short
// trial watches on the other members, must still start at a recent revision, and find a member that has recovered.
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

// delayProgress is a fault that delays a member's progress responses by 900 ms, which is longer than the default ProbeGrace.
type delayProgress struct{ member *harness.Member }

func (delayProgress) Name() string   { return "DelayProgress" }
func (delayProgress) String() string { return "DelayProgress" }

func (d delayProgress) Resolve(*harness.World) (harness.Plan, error) {
	delay := point.Decision{Kind: point.Delay, Delay: 900 * time.Millisecond}
	return harness.Plan{Switches: []harness.Switch{{Member: d.member, Point: point.ProgressResponse, Decision: delay}}}, nil
}

// The watched member stops reporting progress, and the member that gets the next probe is blackholed. The test does not know which of the
// two other members gets that probe, so it runs once for each.
func TestStalledWitnessCausesNoReread(t *testing.T) {
	for i := range 2 {
		runQuietClient(t, func(t *testing.T, c *quietClient) {
			others := []*harness.Member{c.etcd.Leader(), c.etcd.Cluster().Followers()[1]}
			c.compact(t)
			healMember := c.etcd.Inject(fault.DropProgress(c.member))
			// After 600 ms a probe has been answered, and the watch is in the grace period in which it must catch up with that probe.
			time.Sleep(600 * time.Millisecond)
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
