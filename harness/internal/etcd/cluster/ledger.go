package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/engine"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Ledger is how the programs of a workload write to one cluster. One call writes to etcd and records what was committed, so that the record
// is complete. Its methods are safe for concurrent use. They block until the cluster has carried out the request, or ctx ends. If ctx ends,
// it is not known whether a write was carried out, so a program must not end the context of a write before the run ends.
type Ledger struct {
	cluster  *Cluster
	workload *Workload
	defaults *defaults
	timing   bound.Timing // the engine's own, which the programs follow

	mu      sync.Mutex
	stamp   int64
	leases  map[clientv3.LeaseID]bool
	foreign []string // keys that the manager must not touch
	writes  int
	traces  map[string]int64 // by key, the mod revision of a trace
	// restores counts how often the cluster was restored. inFlight are the writes that have begun and not ended, by their numbers.
	restores int
	inFlight map[int][]record.Commit
	// sinceRestore has the keys that were in the last restored backup, or were put after it; nil before the first restore.
	sinceRestore map[string]bool
	// unreadable are subjects whose last value cannot be parsed; they are recorded with the next write.
	unreadable []record.Commit
	rewritten  []string // the keys that Rewrite last wrote
}

func newLedger(c *Cluster, w *Workload, t bound.Timing) *Ledger {
	return &Ledger{
		cluster: c, workload: w, defaults: newDefaults(w), timing: t,
		leases: map[clientv3.LeaseID]bool{}, traces: map[string]int64{}, inFlight: map[int][]record.Commit{},
	}
}

// Write commits the operations in one transaction, which gives the subject the value, and records the commit. An empty value says that the
// subject was deleted. The first operation must put or delete a key that only this program writes. Write tries again until it has an
// answer, but commits the transaction only once, even if an attempt was carried out and its answer was lost. It returns [ErrLeaseLost] if a
// lease of the operations has expired, or the key to be deleted is gone because its lease has.
func (l *Ledger) Write(ctx context.Context, s record.Subject, value string, then ...clientv3.Op) error {
	return l.WriteTogether(ctx, []record.Change{{Subject: s, Value: value}}, then...)
}

// WriteTogether is Write for a transaction that gives several subjects their values at once. The first operation is on a key of the first
// subject.
func (l *Ledger) WriteTogether(ctx context.Context, changes []record.Change, then ...clientv3.Op) error {
	if len(changes) == 0 || len(then) == 0 {
		return fmt.Errorf("write %v: a write needs at least one change and one operation", changes)
	}
	if err := l.workload.checkKinds(changes); err != nil {
		return err
	}
	l.cluster.load.offerDeletion(ctx, then)
	commits := l.commits(l.Elapsed(), changes...)
	if _, err := l.commit(ctx, commits, then, l.isRising(changes[0].Subject), l.record); err != nil {
		return fmt.Errorf("write %s: %w", changes[0].Subject, err)
	}
	return nil
}

// Expired records that a subject was deleted because its lease expired. etcd does not report the instant. alive is the latest known instant
// at which the lease still existed, as [Ledger.KeepAlive] returned it.
func (l *Ledger) Expired(s record.Subject, alive time.Duration) {
	l.cluster.run.Recorder.Commit(l.commits(alive, record.Change{Subject: s})...)
}

// WriteUnreadable is Write for operations that give a subject an unparsable value. Until the subject's next write is on record, a view may
// show the last good value or none.
func (l *Ledger) WriteUnreadable(ctx context.Context, s record.Subject, then ...clientv3.Op) error {
	_, err := l.commit(ctx, l.commits(l.Elapsed(), record.Change{Subject: s}), then, false, func(none ...record.Commit) {
		none[0].Revision = 0 // a view of that revision may show the last good value
		l.unreadable = append(l.unreadable, none...)
	})
	return err
}

func (l *Ledger) commits(begun time.Duration, changes ...record.Change) []record.Commit {
	commits := make([]record.Commit, len(changes))
	for i, c := range changes {
		commits[i] = record.Commit{Begun: begun, Cluster: l.cluster.name, Subject: c.Subject, Value: l.defaults.recordedValue(c)}
	}
	return commits
}

// Put commits operations on keys that are not facts of the workload. They may be carried out more than once.
func (l *Ledger) Put(ctx context.Context, then ...clientv3.Op) error {
	return l.cluster.Ask(ctx, func(ctx context.Context, d engine.Direct) error {
		l.notePuts(then)
		return errOnly(d.Txn(ctx).Then(then...).Commit())
	})
}

// Get reads a key, linearizably. found says whether the key exists.
func (l *Ledger) Get(ctx context.Context, key string) (value string, found bool, err error) {
	err = l.cluster.Ask(ctx, func(ctx context.Context, d engine.Direct) error {
		resp, err := d.Get(ctx, key)
		if err != nil {
			return err
		}
		if found = len(resp.Kvs) > 0; found {
			value = string(resp.Kvs[0].Value)
		}
		return nil
	})
	return value, found, err
}

// Guard is [Ledger.PutForeign].
//
// Deprecated: package guard has another meaning.
func (l *Ledger) Guard(ctx context.Context, values map[string]string) error {
	return l.PutForeign(ctx, values)
}

// PutForeign writes keys that belong to another program. The manager must not touch them; the run records it if one is gone.
func (l *Ledger) PutForeign(ctx context.Context, values map[string]string) error {
	keys := slices.Sorted(maps.Keys(values))
	puts := make([]clientv3.Op, len(keys))
	for i, key := range keys {
		puts[i] = clientv3.OpPut(key, values[key])
	}
	if err := l.Put(ctx, puts...); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.foreign = append(l.foreign, keys...)
	return nil
}

func (l *Ledger) isRising(s record.Subject) bool {
	return slices.ContainsFunc(l.workload.Kinds, func(k record.Kind) bool { return k.Name == s.Kind && k.Rising })
}

// tracePrefix is the prefix of trace keys. Each transaction also puts the number of its write into a trace key, which is named by this
// prefix and the transaction's first key. The trace shows two things. If an answer is lost, the trace shows whether the attempt was carried
// out, even if the key itself has been deleted with its lease. And an attempt that reaches etcd after a later write finds another trace,
// and changes nothing. The first key of a rising subject is its own trace, since it is never deleted and never has the same value twice.
const tracePrefix = "/stormwatch/written"

// IsReserved reports whether a key belongs to the ledger.
func IsReserved(key string) bool { return strings.HasPrefix(key, tracePrefix) }

// commit commits operations once, and returns their revision. It calls note, under l.mu, with the commits that describe them.
func (l *Ledger) commit(
	ctx context.Context, commits []record.Commit, then []clientv3.Op, rising bool, onCommit func(...record.Commit),
) (revision int64, err error) {
	key := string(then[0].KeyBytes())
	trace := tracePrefix + key
	if then[0].IsPut() && len(commits) > 0 {
		commits[0].Key = key
	}
	l.mu.Lock()
	l.writes++
	write := l.writes
	l.inFlight[write] = commits
	l.mu.Unlock()
	defer func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if ctx.Err() == nil { // otherwise its outcome is unknown
			delete(l.inFlight, write)
		}
	}()
	number := strconv.Itoa(write)
	if rising {
		trace, number = key, string(then[0].ValueBytes())
	} else {
		then = append(slices.Clone(then), clientv3.OpPut(trace, number))
	}
	err = l.cluster.Ask(ctx, func(ctx context.Context, d engine.Direct) error {
		l.notePuts(then)
		l.mu.Lock()
		known, restores := l.traces[trace], l.restores
		isUndone := restores > 0 && !l.sinceRestore[key] // its absence then says nothing about a lease
		l.mu.Unlock()
		conditions := []clientv3.Cmp{clientv3.Compare(clientv3.ModRevision(trace), "=", known)}
		if then[0].IsDelete() && !isUndone {
			conditions = append(conditions, clientv3.Compare(clientv3.CreateRevision(key), ">", 0))
		}
		resp, err := d.Txn(ctx).
			If(conditions...).
			Then(then...).
			Else(clientv3.OpGet(trace)).
			Commit()
		if err != nil {
			return err
		}
		revision = resp.Header.Revision
		if !resp.Succeeded {
			left := resp.Responses[0].GetResponseRange().GetKvs()
			if len(left) == 0 || string(left[0].Value) != number {
				return ErrLeaseLost // no attempt of ours has deleted the key
			}
			revision = left[0].ModRevision
		}
		return l.finishCommit(restores, trace, revision, commits, onCommit)
	})
	return revision, err
}

// finishCommit notes commits. It returns an error if the cluster was restored since the attempt was made, which has undone them unless they
// are in the backup. Another attempt finds out.
func (l *Ledger) finishCommit(restores int, trace string, revision int64, commits []record.Commit, onCommit func(...record.Commit)) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.restores != restores {
		return errRestored
	}
	l.traces[trace] = revision
	for i := range commits {
		commits[i].Revision = revision
	}
	onCommit(commits...)
	return nil
}

// record records commits, and before them that their subjects could not be read for a while. The caller holds l.mu.
func (l *Ledger) record(commits ...record.Commit) {
	l.unreadable = slices.DeleteFunc(l.unreadable, func(none record.Commit) bool {
		over := slices.ContainsFunc(commits, func(c record.Commit) bool { return c.Subject == none.Subject })
		if over {
			l.cluster.run.Recorder.Commit(none)
		}
		return over
	})
	l.cluster.run.Recorder.Commit(commits...)
}

// unresolved returns the writes that a view may or may not have shown: writes in flight, and unparsable values. The caller holds l.mu.
func (l *Ledger) unresolved() []record.Commit {
	list := l.unreadable
	l.unreadable = nil
	for _, write := range slices.Sorted(maps.Keys(l.inFlight)) {
		list = append(list, l.inFlight[write]...)
	}
	return list
}

// End records the unresolved writes once the programs of a cluster have ended.
func End(c *Cluster) {
	l := c.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cluster.run.Recorder.Commit(l.unresolved()...)
}

var errRestored = errors.New("the cluster was restored from a backup meanwhile")

// ControlLease is the id that control clients grant again and again. It is none of Grant's, or they would revive a program's lost lease.
const ControlLease = 1 << 40

// Grant creates a lease with a TTL of LeaseTTL. The ledger chooses the id and notes it before the first attempt, since an attempt may be
// carried out late. So a program's lease is never mistaken for the manager's.
func (l *Ledger) Grant(ctx context.Context) (clientv3.LeaseID, error) {
	l.mu.Lock()
	id := clientv3.LeaseID(len(l.leases) + 1)
	l.leases[id] = true
	l.mu.Unlock()
	// clientv3 cannot choose the lease's id, so we use etcd's gRPC service.
	request := pb.LeaseGrantRequest{ID: int64(id), TTL: int64(l.LeaseTTL() / time.Second)}
	err := l.cluster.Ask(ctx, func(ctx context.Context, d engine.Direct) error {
		_, err := d.Leases.LeaseGrant(ctx, &request)
		if errors.Is(rpctypes.Error(err), rpctypes.ErrLeaseExist) {
			return nil // an attempt that timed out was carried out
		}
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("grant a lease: %w", err)
	}
	return id, nil
}

// ErrLeaseLost means that a lease has expired or was revoked.
var ErrLeaseLost = errors.New("lease lost")

// KeepAlive refreshes a lease. It returns the elapsed time at the start of the call, when the lease certainly still existed. The error is
// [ErrLeaseLost] if the lease is gone.
func (l *Ledger) KeepAlive(ctx context.Context, id clientv3.LeaseID) (alive time.Duration, err error) {
	alive = l.Elapsed()
	err = l.cluster.Ask(ctx, func(ctx context.Context, d engine.Direct) error {
		return errOnly(d.KeepAliveOnce(ctx, id))
	})
	return alive, err
}

// Elapsed returns the time since the world began.
func (l *Ledger) Elapsed() time.Duration { return l.cluster.run.Elapsed() }

// RefreshInterval returns how often programs refresh their leases.
func (l *Ledger) RefreshInterval() time.Duration { return l.timing.Refresh }

// LeaseTTL returns the TTL of the leases that Grant creates.
func (l *Ledger) LeaseTTL() time.Duration { return l.timing.LeaseTTL }

// Stamp returns a number that looks like a time in seconds since 1970. Each call returns a greater number.
func (l *Ledger) Stamp() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stamp++
	return firstStamp + l.stamp
}

// firstStamp is a time in November 2026, in seconds since 1970.
const firstStamp = 1_795_000_000

// ForeignKeys returns the keys of the cluster that PutForeign has written.
func ForeignKeys(c *Cluster) []string {
	c.ledger.mu.Lock()
	defer c.ledger.mu.Unlock()
	return slices.Clone(c.ledger.foreign)
}

// hasGranted reports whether the ledger has granted a lease.
func (l *Ledger) hasGranted(id clientv3.LeaseID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leases[id]
}
