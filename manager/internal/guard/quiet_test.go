package guard_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

// busyRate is how many times a second runQuietClient writes a key that no watch covers.
const busyRate = 5

// quietClient has two watches on the two followers: one of a prefix with a few keys, and one of an empty prefix. Neither prefix changes,
// but other keys of the cluster are written all the time. member is one of the followers.
type quietClient struct {
	*testClient
	etcd   *etcdtest.Cluster
	member *harness.Member
	tap    testcluster.Tap
}

// runQuietClient starts a cluster and a quietClient, and calls body 30 s after the client has read its keys.
func runQuietClient(t *testing.T, body func(*testing.T, *quietClient)) {
	runQuietClientWith(t, guard.Options{}, body)
}

func runQuietClientWith(t *testing.T, options guard.Options, body func(*testing.T, *quietClient)) {
	testutil.SkipIfShort(t)
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		for i := range 12 {
			etcd.Put(fmt.Sprint(servicePrefix, i), "old")
		}

		followers := etcd.Cluster().Followers()
		c := &quietClient{etcd: etcd, member: followers[0]}
		c.testClient = start(t, guard.Config{
			Endpoints:   etcd.Endpoints(followers[0], followers[1], etcd.Leader()),
			DialOptions: c.tap.DialOptions(),
			Options:     options,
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
	response, err := c.etcd.Client(c.etcd.Leader()).Get(t.Context(), "/elsewhere")
	require.NoError(t, err)
	return response.Header.Revision
}

func (c *quietClient) compact(t *testing.T) {
	_, err := c.etcd.Client(c.etcd.Leader()).Compact(t.Context(), c.revision(t))
	require.NoError(t, err)
}

// requireChangeWithin writes a key under servicePrefix, and requires the client's watch to show the new value within limit.
func (c *quietClient) requireChangeWithin(t *testing.T, limit time.Duration) {
	_, err := c.etcd.Client(c.etcd.Leader()).Put(t.Context(), servicePrefix+"0", "new")
	require.NoError(t, err)
	c.etcd.Eventually(limit, func() bool { return c.view().Services[servicePrefix+"0"].Value == "new" })
}

func TestVoluntaryMoveResumesAtRecentRevision(t *testing.T) {
	for name, inject := range map[string]func(*quietClient){
		"a stream leaves a frozen member":           func(c *quietClient) { c.etcd.Inject(fault.Freeze(c.member)) },
		"a stream leaves a late member":             func(c *quietClient) { c.etcd.Inject(fault.HangApply(c.member)) },
		"a stream leaves a member without a leader": func(c *quietClient) { c.etcd.Inject(fault.Isolate(c.member)) },
		"both streams move because no member reports progress": func(c *quietClient) {
			for _, m := range c.etcd.Cluster().Members() {
				c.etcd.Inject(fault.DropProgress(m))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			runQuietClient(t, func(t *testing.T, c *quietClient) {
				before := c.revision(t)
				inject(c)
				time.Sleep(25 * time.Second)

				cost := c.tap.Take()
				require.NotEmpty(t, cost.Starts)
				require.Less(t, before-slices.Min(cost.Starts), int64(3*busyRate), "revisions from before the fault")
				require.Zero(t, cost.RangeReads)
			})
		})
	}
}

// An operator compacts at the current revision, and a watched member then stops for seconds. A plain watch waits for its member, and reads
// nothing. A stream that moved would find its revision compacted.
func TestPauseAfterCompactionCausesNoReread(t *testing.T) {
	for name, pause := range map[string]func(*harness.Member) fault.Fault{
		"the member is defragmented": func(m *harness.Member) fault.Fault { return fault.Defragment(m, 8*time.Second) },
		"the member applies nothing": func(m *harness.Member) fault.Fault { return fault.HangApply(m) },
	} {
		t.Run(name, func(t *testing.T) {
			runQuietClient(t, func(t *testing.T, c *quietClient) {
				heal := c.etcd.Inject(pause(c.member))
				time.Sleep(time.Second / 2)
				c.compact(t)
				c.requireChangeWithin(t, 100*time.Millisecond)
				time.Sleep(7 * time.Second)
				heal()

				time.Sleep(15 * time.Second)
				cost := c.tap.Take()
				require.Zero(t, cost.RangeReads)
				require.Empty(t, cost.Starts)
				require.True(t, c.view().Healthy)
			})
		})
	}
}

// A stream that has lost its leader resumes at a progress response, but the member has applied nothing since the fault began.
func TestMoveFromIsolatedMemberSkipsNoEvent(t *testing.T) {
	runQuietClient(t, func(t *testing.T, c *quietClient) {
		c.compact(t)
		time.Sleep(3 * time.Second)
		c.etcd.Inject(fault.Isolate(c.member))
		c.requireChangeWithin(t, 100*time.Millisecond)
		time.Sleep(8 * time.Second)

		// Only the stream that has moved can deliver this change, and the watch then shows the keys of that stream.
		c.etcd.Inject(fault.WithholdEvents(c.etcd.Cluster().Followers()[1]))
		_, err := c.etcd.Client(c.etcd.Leader()).Put(t.Context(), servicePrefix+"1", "new")
		require.NoError(t, err)
		time.Sleep(time.Second)
		require.Equal(t, "new", c.view().Services[servicePrefix+"0"].Value)
		require.Equal(t, "new", c.view().Services[servicePrefix+"1"].Value)
	})
}

// loseQuorum isolates the two watched members, and returns once both have ended their streams for lack of a leader.
func (c *quietClient) loseQuorum(t *testing.T) (heal func()) {
	followers := c.etcd.Cluster().Followers()
	healFirst, healSecond := c.etcd.Inject(fault.Isolate(followers[0])), c.etcd.Inject(fault.Isolate(followers[1]))
	time.Sleep(6 * time.Second)
	require.Empty(t, c.view().Endpoint)
	return func() {
		healFirst()
		healSecond()
	}
}

// The cluster loses its quorum and is restored from a backup, which undoes only writes outside the prefixes. It then reuses their revisions
// for a watched key. A stream that resumed at a progress response from before the restore would skip that key.
func TestRestoreAfterLostQuorumSkipsNoEvent(t *testing.T) {
	runQuietClient(t, func(t *testing.T, c *quietClient) {
		c.etcd.Inject(fault.Backup(c.etcd.Cluster()))
		time.Sleep(5 * time.Second)
		before := c.revision(t)

		healQuorum := c.loseQuorum(t)
		healNetwork := c.etcd.Inject(fault.BlackholeManager(c.etcd.Cluster(), 1))
		healQuorum()
		c.etcd.Inject(fault.Restore(c.etcd.Cluster()))
		c.etcd.Put(ownerKey, "restored")
		for range 10 * busyRate {
			c.etcd.Put("/elsewhere", "x")
		}
		healNetwork()

		time.Sleep(10 * time.Second)
		require.Equal(t, "restored", c.view().Services[ownerKey].Value)
		require.Less(t, c.view().Services[ownerKey].ModRevision, before)
		require.Zero(t, c.services.Status().History, "nothing has revealed the restore")
		require.Less(t, slices.Max(c.tap.Take().Starts), c.view().Services[ownerKey].ModRevision, "no stream skips ahead")
	})
}

// A stream leaves its isolated member just after the other members have frozen, when their last probe still counts as recent. The cluster
// is then restored, and reuses the revisions that the stream was going to skip.
func TestRestoreAfterFailedMoveSkipsNoEvent(t *testing.T) {
	runQuietClient(t, func(t *testing.T, c *quietClient) {
		c.etcd.Inject(fault.Backup(c.etcd.Cluster()))
		time.Sleep(11 * time.Second)
		others := []*harness.Member{c.etcd.Cluster().Followers()[1], c.etcd.Leader()}

		heals := []func(){c.etcd.Inject(fault.Isolate(c.member))}
		time.Sleep(2 * time.Second)
		for _, m := range others {
			heals = append(heals, c.etcd.Inject(fault.Freeze(m)))
		}
		time.Sleep(6 * time.Second)

		healNetwork := c.etcd.Inject(fault.BlackholeManager(c.etcd.Cluster(), 1))
		for _, heal := range heals {
			heal()
		}
		c.etcd.Inject(fault.Restore(c.etcd.Cluster()))
		c.etcd.Put(ownerKey, "restored")
		for range 20 * busyRate {
			c.etcd.Put("/elsewhere", "x")
		}
		for _, m := range others {
			c.etcd.Inject(fault.Blackhole(m)) // the other stream cannot repair the view
		}
		healNetwork()

		time.Sleep(20 * time.Second)
		require.Equal(t, "restored", c.view().Services[ownerKey].Value)
	})
}

// Progress responses overtake an event on both watched members, which then end their streams. Probes are so rare that the last one
// still counts as recent, so only the end of both streams shows that the quorum is lost.
func TestLostQuorumSkipsNoOvertakenEvent(t *testing.T) {
	runQuietClientWith(t, guard.Options{ProbeInterval: 20 * time.Second}, func(t *testing.T, c *quietClient) {
		var heals []func()
		for _, m := range c.etcd.Cluster().Followers() {
			heals = append(heals, c.etcd.Inject(fault.WithholdEvents(m)))
		}
		c.etcd.Put(ownerKey, "overtaken")
		time.Sleep(10 * time.Second)

		heals = append(heals, c.loseQuorum(t))
		for _, heal := range heals {
			heal()
		}
		time.Sleep(10 * time.Second)
		require.Equal(t, "overtaken", c.view().Services[ownerKey].Value)
	})
}

func TestMemberThatHangsAfterCompactionIsLeft(t *testing.T) {
	runQuietClient(t, func(t *testing.T, c *quietClient) {
		c.etcd.Inject(fault.HangApply(c.member))
		time.Sleep(time.Second / 2)
		c.compact(t)
		time.Sleep(15 * time.Second)
		require.NotNil(t, c.stale(c.etcd.Endpoints(c.member)[0]))

		// Only the stream that has moved can deliver this change.
		c.etcd.Inject(fault.WithholdEvents(c.etcd.Cluster().Followers()[1]))
		c.requireChangeWithin(t, 100*time.Millisecond)
	})
}

// Switching members cannot help while all are late, so the grace period grows. After a calm time, it is short again.
func TestWatchBacksOffWhileAllMembersAreLate(t *testing.T) {
	runQuietClient(t, func(t *testing.T, c *quietClient) {
		delayAll := func() (heals []func()) {
			for _, m := range c.etcd.Cluster().Members() {
				heals = append(heals, c.etcd.Inject(delayProgress(m)))
			}
			return heals
		}
		movesDuring := func(d time.Duration) uint64 {
			before := c.reattaches(guard.ReasonStale)
			time.Sleep(d)
			return c.reattaches(guard.ReasonStale) - before
		}

		heals := delayAll()
		require.Positive(t, movesDuring(30*time.Second))
		require.Zero(t, movesDuring(time.Minute))
		require.True(t, c.view().Healthy)
		require.Zero(t, c.tap.Take().RangeReads)

		for _, heal := range heals {
			heal()
		}
		time.Sleep(35 * time.Second)
		delayAll()
		require.Positive(t, movesDuring(5*time.Second))
	})
}

// delayProgress returns a fault that delays a member's progress responses by 1.5 s. After each probe, the member's next response is
// therefore the answer to an earlier request, and has an old revision.
func delayProgress(m *harness.Member) fault.Fault {
	return fault.Failpoint(m.Cluster(), "stormwatch/"+m.String()+"/progress-response", "return(1500)")
}
