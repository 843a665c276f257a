package fault_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
)

// This file measures, with plain etcd clients in virtual time, when operations on one member succeed under faults.

// period is a fault with the times at which it begins and is healed.
type period struct {
	fault    string
	from, to time.Duration
}

func (p period) String() string { return fmt.Sprintf("%v-%v %s", p.from, p.to, p.fault) }

// rest is the step of a schedule that pauses the workload.
const rest = "Rest(alpha)"

func kindOf(fault string) faultkind.Kind {
	name, _, _ := strings.Cut(fault, "(")
	return faultkind.Of(name)
}

func needsTLS(faults ...period) bool {
	return slices.ContainsFunc(faults, func(p period) bool { return kindOf(p.fault).Is(faultkind.TLS) })
}

// operation identifies one execution of a probe, by the probe's name in [probes] and the time at which the execution starts.
type operation struct {
	probe string
	start time.Duration
}

// successTimes has the time at which each operation succeeded, or runLength if it did not.
type successTimes map[operation]time.Duration

// earlyStarts are the times at which each probe starts: before, during and after the second fault of a pair.
var earlyStarts = []time.Duration{
	500 * time.Millisecond, 5500 * time.Millisecond, 6500 * time.Millisecond, 10500 * time.Millisecond, 22500 * time.Millisecond,
}

// Each probe starts once more at lateStart. By then all faults are healed, and gRPC's backoff has ended.
const lateStart, runLength = 50 * time.Second, 52 * time.Second

// probeGap is the pause between probes that have the same start time. Without it, chance would decide whether a read has to wait for a
// write.
const probeGap = 10 * time.Millisecond

// patience is how long the probes of abandoned operations wait before they give up.
const patience = 1500 * time.Millisecond

// watchedKey is the only key that the probes watch, so that SilenceWatch hits it.
const watchedKey = "/watched"

// prober holds what one execution of a probe needs. Each execution opens its own connection, so that it does not queue behind another one.
type prober struct {
	ctx    context.Context
	t      *testing.T
	etcd   *bareCluster
	member *harness.Member
	value  string // a value that no other execution of a probe writes
}

// probes are the client operations that a fault may delay or block. Each function prepares its operation before any fault begins, and
// returns a function that carries the operation out.
var probes = map[string]func(prober) func() error{
	"connecting": func(p prober) func() error {
		return func() error {
			_, err := p.etcd.client(p.member).MemberList(p.ctx, clientv3.WithSerializable())
			return err
		}
	},
	"a read": func(p prober) func() error {
		kv := pb.NewKVClient(p.connect().ActiveConnection())
		return func() error {
			_, err := kv.Range(p.ctx, &pb.RangeRequest{Key: []byte("/read")})
			return err
		}
	},
	"a write": func(p prober) func() error {
		c := p.connect()
		return func() error {
			_, err := c.Put(p.ctx, "/written/"+p.value, "")
			return err
		}
	},
	"the effect of a write": func(p prober) func() error {
		c, key := p.connect(), "/written/"+p.value
		return func() error {
			go func() { _, _ = c.Put(p.ctx, key, "") }()
			return p.etcd.awaitKey(p.ctx, key)
		}
	},
	"the effect of an abandoned write": func(p prober) func() error {
		c, key := p.connect(), "/written/"+p.value
		return func() error {
			go func() {
				ctx, cancel := context.WithTimeout(p.ctx, patience)
				defer cancel()
				_, _ = c.Put(ctx, key, "")
			}()
			return p.etcd.awaitKey(p.ctx, key)
		}
	},
	"the effect of an abandoned renewal": func(p prober) func() error {
		c := p.connect()
		renewed, control := p.grant(c), p.grant(c)
		return func() error {
			ctx, cancel := context.WithTimeout(p.ctx, patience)
			defer cancel()
			if _, err := c.KeepAliveOnce(ctx, renewed); err == nil {
				return nil
			}
			// A new leader extends all leases, so compare the lease with one that nobody renews.
			time.Sleep(probeGap)
			if p.timeToLive(renewed) <= p.timeToLive(control)+1 {
				return errors.New("etcd has not renewed the lease")
			}
			return nil
		}
	},
	"an update of the workload": func(p prober) func() error {
		pace := cluster.NewPace((*cluster.Cluster)(p.etcd.Cluster))
		return func() error {
			defer pace.End()
			pace.NextAfter(p.ctx, 0)
			return p.ctx.Err()
		}
	},
	"a renewal": func(p prober) func() error {
		c := p.connect()
		lease := p.grant(c)
		return func() error {
			_, err := c.KeepAliveOnce(p.ctx, lease)
			return err
		}
	},
	"a new watch": func(p prober) func() error {
		c := p.connect()
		return func() error {
			p.watch(c)
			return p.ctx.Err()
		}
	},
	"a progress response": func(p prober) func() error {
		c := p.connect()
		responses := p.watch(c)
		return func() error {
			if err := c.RequestProgress(p.ctx); err != nil {
				return err
			}
			return awaitMatch(responses, (*clientv3.WatchResponse).IsProgressNotify)
		}
	},
	"an event": func(p prober) func() error {
		responses := p.watch(p.connect())
		isOwn := func(e *clientv3.Event) bool { return string(e.Kv.Value) == p.value }
		return func() error {
			if leader, err := p.etcd.firstLeader.Direct(); err == nil {
				go func() { _, _ = leader.Put(p.ctx, watchedKey, p.value) }()
			}
			return awaitMatch(responses, func(r *clientv3.WatchResponse) bool { return slices.ContainsFunc(r.Events, isOwn) })
		}
	},
}

var probeNames = slices.Sorted(maps.Keys(probes))

// connect returns a client that has a connection to the member.
func (p prober) connect() *clientv3.Client {
	c := p.etcd.client(p.member)
	_, err := c.MemberList(p.ctx)
	require.NoError(p.t, err)
	return c
}

func (p prober) grant(c *clientv3.Client) clientv3.LeaseID {
	lease, err := c.Grant(p.ctx, 600)
	require.NoError(p.t, err)
	return lease.ID
}

// timeToLive returns the seconds that a lease has left, or zero if etcd cannot say.
func (p prober) timeToLive(id clientv3.LeaseID) int64 {
	ctx, cancel := context.WithTimeout(p.ctx, probeGap)
	defer cancel()
	lease, err := p.etcd.direct.TimeToLive(ctx, id)
	if err != nil {
		return 0
	}
	return lease.TTL
}

// watch opens a watch, and waits until the member has confirmed it.
func (p prober) watch(c *clientv3.Client) clientv3.WatchChan {
	responses := c.Watch(p.ctx, watchedKey, clientv3.WithCreatedNotify())
	<-responses
	return responses
}

func awaitMatch(responses clientv3.WatchChan, isAwaited func(*clientv3.WatchResponse) bool) error {
	for r := range responses {
		if isAwaited(&r) {
			return nil
		}
	}
	return context.Canceled
}

// setting is what the runs of one pair of faults have in common.
type setting struct {
	tls bool
	// onLeader aims the probes and the faults at the leader, instead of a follower. A follower would not forward an abandoned renewal.
	onLeader bool
}

// measure runs all probes against a member under the given faults, and returns the time at which each execution succeeded. It returns an
// error if a fault could not begin.
func measure(t *testing.T, in setting, faults ...period) (times successTimes, refused error) {
	var mu sync.Mutex
	times = successTimes{}
	runBare(t, in.tls, func(etcd *bareCluster) {
		leader, followers := etcd.Leader(), etcd.Followers()
		if in.onLeader {
			leader, followers[0] = followers[0], leader
		}
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()

		var steps []func()
		var origin time.Time
		for i, probe := range probeNames {
			for _, start := range append(slices.Clip(earlyStarts), lateStart) {
				op := operation{probe, start}
				do := probes[probe](prober{ctx, t, etcd, followers[0], fmt.Sprint(op)})
				times[op] = runLength
				steps = append(steps, func() {
					time.Sleep(start + time.Duration(i)*probeGap)
					if do() == nil {
						mu.Lock()
						defer mu.Unlock()
						times[op] = time.Since(origin)
					}
				})
			}
		}
		for _, one := range faults {
			text := strings.NewReplacer(
				"$M", followers[0].String(), "$F", followers[1].String(), "$L", leader.String(), "$P", leader.Name(),
				"$T", (one.to - one.from).String(),
			).Replace(one.fault)
			steps = append(steps, func() {
				time.Sleep(one.from)
				heal, err := etcd.begin(text)
				if err != nil {
					refused = err
					return
				}
				time.Sleep(time.Until(origin.Add(one.to)))
				assert.NoError(t, heal())
			})
		}

		// etcd answers no progress request for a resumed watch until the store's revision has reached that watch's start revision. So write
		// a key shortly before the last round of probes.
		steps = append(steps, func() {
			time.Sleep(lateStart - time.Second)
			assert.NoError(t, etcd.Do(ctx, func(ctx context.Context, d harness.Direct) error {
				_, err := d.Put(ctx, "/other", "value")
				return err
			}))
		})

		time.Sleep(2 * time.Second) // a lease's TTL has whole seconds, so a renewal shows only after that
		origin = time.Now()
		time.AfterFunc(runLength, cancel)
		var running sync.WaitGroup
		for _, step := range steps {
			running.Go(step)
		}
		running.Wait()
	})
	return times, refused
}
