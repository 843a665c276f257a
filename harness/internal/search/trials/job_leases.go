package trials

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/inject/rpc"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// Instead of waiting for a job's leases to expire, a trial revokes them. It does so only when necessary, starts with the shortest TTL, and
// never revokes a lease that is too long for an operator to wait for.
//
// Leases are revoked when the check fails, when a rerun fails, and when a rerun takes blockedAfter longer than a healthy run, counted from
// its first request. Whatever failed is then repeated. The TTL decides whether a lease may be revoked:
//
//   - Up to the user's limit, or up to delivery.MaxLease without one: it is revoked when needed.
//   - Longer than the user's limit, but at most MaxLease: reruns first try with the lease in place. If needed, it is revoked at the limit
//     or after a complete rerun, with a note that the lock outlasts the limit.
//   - Any longer one is never revoked, and a failure names it.
//
// Nothing is revoked during the first run, which may really have to wait for a lease. So unless the user has set a limit, the limit for a
// hang grows to the longest TTL plus afterExpiry. TTLs over MaxLease are ignored for that.

// jobLease is a lease that the job was granted.
type jobLease struct {
	rpc.Lease
	cluster *cluster.Cluster
}

// leases returns the job's leases that still exist.
func (j *jobRun) leases() (leases []jobLease) {
	for _, c := range j.managers.Clusters {
		granted := map[clientv3.LeaseID]rpc.Lease{} // the last grant, since a job may choose the same ID in each run
		for _, l := range cluster.Requests(c).Leases() {
			granted[clientv3.LeaseID(l.ID)] = l
		}
		if len(granted) == 0 {
			continue
		}

		var existing *clientv3.LeaseLeasesResponse
		j.request(c, func(ctx context.Context, d engine.Direct) (err error) {
			existing, err = d.Client.Leases(ctx)
			return err
		})
		for _, one := range existing.Leases {
			if l, ok := granted[one.ID]; ok {
				leases = append(leases, jobLease{l, c})
			}
		}
	}

	return leases
}

// within returns the user limit, or zero if the user has set none.
func (j *jobRun) within() time.Duration {
	fault := ""
	if !j.Healthy {
		fault = j.lastFault().Name
	}
	if limit, promised := j.world.Limit(fault); promised {
		return limit
	}
	return 0
}

func (j *jobRun) longestShortTTL() time.Duration { return max(delivery.MaxLease, j.within()) }

// shortLeases returns the job's leases whose TTL is short enough that an operator would wait for them to expire.
func (j *jobRun) shortLeases() []jobLease {
	return slices.DeleteFunc(j.leases(), func(l jobLease) bool { return l.TTL > j.longestShortTTL() })
}

func (j *jobRun) outlastsLimit(l jobLease) bool { return j.within() > 0 && l.TTL > j.within() }

// isDue reports whether a short lease may be revoked now. A lease whose TTL exceeds the user limit is kept until the reruns have timed out
// or one has done the work. In production it would still exist during the reruns, and the job may rely on that.
func (j *jobRun) isDue(l jobLease) bool {
	isWaiting := j.isRerun() && !j.isTimeUp && !j.hasWorked
	return !isWaiting || !j.outlastsLimit(l)
}

func (j *jobRun) dueLeases() []jobLease {
	return slices.DeleteFunc(j.shortLeases(), func(l jobLease) bool { return !j.isDue(l) })
}

// logLongLeases adds to the failure's story the leases of the first run that were too long to revoke. One of them may be a lock that
// explains the failure.
func (j *jobRun) logLongLeases() {
	const maxShown = 3
	left := slices.DeleteFunc(j.leases(), func(l jobLease) bool { return !j.isOfFirstRun(l) || l.TTL <= j.longestShortTTL() })

	var keyed, empty []record.StoryLine
	for _, l := range left {
		result := fmt.Sprintf("TTL %v; if a wait that long is acceptable, set --within %[1]v", l.TTL)
		if key := j.keyOf(l); key != "" {
			keyed = append(keyed, record.StoryLine{Action: "the lease of " + key + " is left", Result: result})
		} else {
			empty = append(empty, record.StoryLine{Action: "a lease without keys is left", Result: result})
		}
	}
	for _, line := range slices.Concat(keyed, empty)[:min(len(left), maxShown)] {
		j.log.addLine(line)
	}
}

// keyOf returns one of the keys attached to a lease, formatted for output and without secrets, or "" if the lease has no keys.
func (j *jobRun) keyOf(l jobLease) (key string) {
	j.request(l.cluster, func(ctx context.Context, d engine.Direct) error {
		response, err := d.TimeToLive(ctx, clientv3.LeaseID(l.ID), clientv3.WithAttachedKeys())
		if err == nil && len(response.Keys) > 0 {
			key = delivery.Range{Key: j.secrets.Hide(string(response.Keys[0]))}.String()
		}
		return err
	})
	return key
}

// leasesUnusedSince returns the leases that may be revoked now, and that were neither granted nor renewed since the given time.
func (j *jobRun) leasesUnusedSince(at time.Duration) []jobLease {
	return slices.DeleteFunc(j.dueLeases(), func(l jobLease) bool { return max(l.Granted, l.Renewed) >= at })
}

// forgetLeasesSince stops tracking the leases granted since the given time, so that those of the setup command or the check do not count as
// the job's.
func (j *jobRun) forgetLeasesSince(at time.Duration) {
	for _, c := range j.managers.Clusters {
		for _, l := range cluster.Requests(c).Leases() {
			if l.Granted >= at {
				cluster.Requests(c).Forget(l.ID)
			}
		}
	}
}

func (j *jobRun) isOfFirstRun(l jobLease) bool { return l.Granted <= j.firstExit }

// revokeNext revokes the leases with the shortest TTL, and reports whether there were any. If the first run still has leases, it revokes
// all up to the shortest TTL among those. Otherwise each rerun could add a shorter lease, and the first run's lock would never be revoked.
func (j *jobRun) revokeNext(leases []jobLease) bool {
	if len(leases) == 0 {
		return false
	}

	slices.SortFunc(leases, func(a, b jobLease) int { return cmp.Compare(a.TTL, b.TTL) })
	next := max(slices.IndexFunc(leases, j.isOfFirstRun), 0)
	ttl := leases[next].TTL
	leases = slices.DeleteFunc(leases, func(l jobLease) bool { return l.TTL > ttl })

	revoked := fmt.Sprintf("%s revoked, in place of a wait of up to %v", format.Plural(len(leases), "lease", "leases"), ttl)
	j.run.Note("%s", revoked)
	j.log.addRevocation(revoked)
	j.record.Revoked = true
	if slices.ContainsFunc(leases, func(l jobLease) bool { return j.outlastsLimit(l) && j.keyOf(l) != "" }) {
		j.record.LongLock = true
	}

	for _, l := range leases {
		j.request(l.cluster, func(ctx context.Context, d engine.Direct) error {
			return cluster.Revoke(ctx, l.cluster, d, clientv3.LeaseID(l.ID))
		})
	}
	return true
}

// request calls do with the harness's own client of c, and aborts the run if it fails. It ignores the error for a lease that no longer
// exists.
func (j *jobRun) request(c *cluster.Cluster, do func(context.Context, engine.Direct) error) {
	ctx, cancel := context.WithTimeout(j.run.Context, j.run.Bounds().LostLeader())
	defer cancel()

	if err := c.Do(ctx, do); err != nil && !errors.Is(err, cluster.ErrLeaseLost) {
		j.fail("let the job's leases expire: %w", err)
	}
}
