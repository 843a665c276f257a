package flawed

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/stormwatch/stormwatch/fakes/lock"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
)

// This file has managers that compete for the lock and the leadership of package lock: a correct one, one that uses stock
// clientv3/concurrency, and several with one known mistake each. [Owners] lists them, and owners_lease.go has the correct algorithm.
//
// The correct manager owns a lock while its key is the oldest under the lock's prefix. The key disappears when its lease expires, and
// another client then takes over without notice. So the manager must work out the earliest possible expiry, using only its own clock and
// the responses to its own requests:
//
//	contender   send renewal              answer arrives                          stop
//	                ├──────────────────────────┤                                   │
//	                └──────────────┬───────────┘- - - - - - - - - - - - - - - - - -┘ send + TTL
//	leader                         └ renewed: the lease lives for the TTL ─────────────┘ expires here, or later
//
// The leader counts the TTL from when it handles the renewal: after the request is sent, and before the response arrives. A new leader
// gives each lease its TTL plus an election timeout, counted from the election, which is later than any renewal that its predecessor
// answered. So a renewed lease never expires before the send time plus the TTL. Counting from the response can overshoot by the response's
// latency. No safety margin is subtracted. The two clocks need not agree, but they must run at the same speed, and a revoked lease ends
// earlier.

// Owners returns the managers that compete for locks, the correct one first. The others each make a known mistake.
func Owners() []harness.Candidate {
	var all []harness.Candidate
	for _, o := range []owner{
		{
			name: "owner", own: byLease(ownerTraits{}), mirror: Sound,
			summary: "Holds a lock and a leadership, each for one TTL from when it sent the last successful renewal.",
			late: map[string]string{
				"one-cluster-dies-of-many": "leases that a dead cluster could not revoke before Close remain until they expire",
			},
		},
		{
			name: "concurrency", own: bySession(true), proof: "owner-blackholed",
			summary: "Uses stock clientv3/concurrency until Session.Done, which counts from the response and fires up to a second late.",
		},
		{
			name: "ignores-session-done", own: bySession(false), proof: "owner-blackholed",
			summary: "Uses clientv3/concurrency but ignores Session.Done: once locked, locked forever.",
		},
		{
			name: "claims-from-answer", own: byLease(ownerTraits{ttlFromResponse: true}), proof: "owner-frozen",
			summary: "Counts the TTL from the renewal's response, as clientv3 does, so its claim is too long by the response's latency.",
		},
		{
			name: "claims-until-told", own: byLease(ownerTraits{ignoresExpiry: true}), proof: "owner-blackholed",
			summary: "Gives up only when a member reports that its lease is gone, so never while it is cut off.",
		},
		{
			name: "claims-without-waiting", own: byLease(ownerTraits{skipsQueue: true}), proof: "owner-blackholed",
			summary: "Claims ownership as soon as its key is written, without checking for an older key.",
		},
		{
			name: "keeps-claim-after-session", own: byLease(ownerTraits{keepsClaim: true}), proof: "owner-blackholed",
			summary: "Notices in time that its session has ended and starts a new one, but never withdraws its claim.",
		},
		{
			name: "contends-once", own: byLease(ownerTraits{contendsOnce: true}), proof: "registration-lease-revoked",
			summary: "Does not compete again after losing its lease, which leaves no owner.",
		},
		{
			name: "waits-without-lease", own: byLease(ownerTraits{waitsWithoutLease: true}), proof: "standby-takes-over",
			summary: "Does not notice losing its lease, and its place in the queue, so it waits forever (vault #3031).",
		},
		{
			name: "steps-down-on-any-error", own: byLease(ownerTraits{quitsOnError: true}), proof: "cluster-blackholed",
			summary: "Steps down after one failed renewal, although its lease is still valid (patroni #3572).",
		},
		{
			name: "keeps-closed-client", own: withFirstClient(byLease(ownerTraits{})), proof: "owner-reloaded",
			summary: "Keeps competing with the client that a reload has closed, which leaves no owner (tiproxy #1104, review).",
		},
		{
			name: "renews-elsewhere", own: byLease(ownerTraits{}), proof: "hung-leader-disk", mirror: Naive,
			summary: "Watches one member but renews its lease through any, " +
				"so it stays owner with stale data if that member hangs (tikv/pd #10671).",
		},
	} {
		all = append(all, o.candidate())
	}
	return all
}

// CorrectOwner returns the correct lock owner, which the comment at the top of this file describes.
func CorrectOwner() harness.Candidate { return Owners()[0] }

// ConcurrencyOwner uses stock clientv3/concurrency: a Mutex for a lock and an Election for a leadership, each until Session.Done.
func ConcurrencyOwner() harness.Candidate { return Owners()[1] }

// ownFunc is the type of [harness.Mirror]'s Own.
type ownFunc = func(ctx context.Context, client *clientv3.Client, l harness.Lock, owns func(bool)) error

// withFirstClient gives an owner the mistake of always using its first client for each cluster, even after a reload has closed that client.
// It identifies a cluster by its lowest endpoint.
func withFirstClient(newOwn func(harness.Setup) ownFunc) func(harness.Setup) ownFunc {
	return func(s harness.Setup) ownFunc {
		own := newOwn(s)
		var clients sync.Map

		return func(ctx context.Context, client *clientv3.Client, l harness.Lock, owns func(bool)) error {
			first, _ := clients.LoadOrStore(slices.Min(client.Endpoints()), client)
			return own(ctx, first.(*clientv3.Client), l, owns)
		}
	}
}

// owner describes one of the [Owners].
type owner struct {
	name, summary string
	own           func(harness.Setup) ownFunc
	// mirror returns a second manager, which provides the view. If it is nil, the owner has no view.
	mirror func() harness.Candidate
	// proof is a scenario in which the check "one owner" finds the owner's mistake. It is empty if the owner has no known mistake.
	proof string
	// late is [harness.Candidate.Late].
	late map[string]string
}

func (o owner) candidate() harness.Candidate {
	c := harness.NewOwner(o.name, harness.Mirror{}, lock.Workload())
	c.New = o.newManager
	if o.mirror != nil {
		mirror := o.mirror()
		c = harness.Candidate{Name: o.name, Workloads: c.Workloads}
		c.Timing = func(suggested bound.Manager) bound.Manager {
			own := mirror.Timing(suggested)
			// The lock's leases need these two intervals, even if the manager that provides the view has no use for them.
			own.LeaseTTL, own.Refresh = suggested.LeaseTTL, suggested.Refresh
			return own
		}
		c.New = func(s harness.Setup) (harness.Manager, error) {
			shows, err := mirror.New(s)
			if err != nil {
				return nil, err
			}
			owns, err := o.newManager(s)
			return struct {
				combined
				harness.KeyOwner
				harness.Pusher
				harness.ClaimPusher
			}{combined{shows, owns}, shows.(harness.KeyOwner), shows.(harness.Pusher), owns.(harness.ClaimPusher)}, err
		}
	}
	c.Summary, c.Proof, c.Late = o.summary, o.proof, o.late
	c.BuiltInName = c.Name
	if o.proof != "" {
		c.Caught = "one owner"
	}
	return c
}

func (o owner) newManager(s harness.Setup) (harness.Manager, error) {
	return harness.Mirror{Own: o.own(s), Client: dialConfig(3 * time.Second)}.New(s)
}

// combined joins a manager that provides the view with one that holds locks.
type combined struct {
	harness.Manager
	owner harness.Manager
}

// Apply passes the targets to both managers.
func (c combined) Apply(ctx context.Context, targets []harness.Target) error {
	return errors.Join(c.Manager.Apply(ctx, targets), c.owner.Apply(ctx, targets))
}

// Close closes both managers concurrently.
func (c combined) Close() error {
	var closing errgroup.Group
	closing.Go(c.Manager.Close)
	closing.Go(c.owner.Close)
	return closing.Wait()
}
