package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/record"
)

// RewriteKind is the kind of the entries that [Rewrite] records. The recorded value is a counter of the rewrites, since the key's real
// value does not change.
var RewriteKind = record.Kind{Name: "rewrite of"}

// HasConstantValues reports whether a workload changes no values, so that a view cannot show staleness.
func HasConstantValues(w *Workload) bool { return slices.Equal(w.Kinds, []record.Kind{RewriteKind}) }

// putInitialKeys puts the workload's keys into the cluster, in transactions that are small enough for etcd.
func (c *Cluster) putInitialKeys() error {
	all := c.ledger.workload.Keys
	for keys := c.initialKeys; len(keys) > 0; {
		var puts []clientv3.Op
		size := 0
		for _, key := range keys[:min(len(keys), maxOps)] {
			if size += len(key) + len(all[key]); size < 1<<20 || len(puts) == 0 {
				puts = append(puts, clientv3.OpPut(key, all[key]))
			}
		}
		ctx, cancel := context.WithTimeout(c.run.Context, c.run.Bounds().LostLeader())
		err := c.ledger.Put(ctx, puts...)
		if cancel(); err != nil {
			return fmt.Errorf("put the key %q: %w", keys[0], err)
		}
		keys = keys[len(puts):]
	}
	return nil
}

// RewritableKey returns the key in r that [Rewrite] would update, or "" if there is none. It prefers keys that no manager writes. Among
// those it takes the last, which a manager that reads in pages reaches last. written reports whether the workload's programs already write
// to r.
func RewritableKey(ctx context.Context, c *Cluster, r delivery.Range) (key string, written bool) {
	var all *clientv3.GetResponse
	if _, err := Read(ctx, c, func(ctx context.Context, d engine.Direct) (err error) {
		end := cmp.Or(r.End, r.Key+"\x00") // an in-process server treats an empty end as unbounded
		all, err = d.Get(ctx, max(c.tailStart(r), "\x00"), clientv3.WithRange(end), clientv3.WithSerializable())
		return err
	}); err != nil {
		return "", false
	}
	own, foreign := c.run.Recorder.Written(c.name), false
	c.ledger.mu.Lock()
	defer c.ledger.mu.Unlock()
	for _, kv := range all.Kvs {
		k := string(kv.Key)
		switch _, its := own[k]; {
		case strings.HasPrefix(k, tracePrefix):
		case c.ledger.traces[k]+c.ledger.traces[tracePrefix+k] > 0:
			written = true
		case c.setup.keys[k]:
		case kv.Lease == 0 && (!its || !foreign):
			key, foreign = k, !its
		}
	}
	return key, written
}

// tailStart returns the key at which roughly the last megabyte of the workload's Keys in r begins. Callers read only from there, because
// reading all of a large range would time out.
func (c *Cluster) tailStart(r delivery.Range) string {
	const perKey = 100 // added to each key's size, because a read also costs time per key
	size := 0
	for _, key := range slices.Backward(keysInRange(c.initialKeys, r)) {
		if size += perKey + len(key) + len(c.ledger.workload.Keys[key]); size > 1<<20 {
			return key
		}
	}
	return r.Key
}

// Rewrite starts a workload program that keeps putting one key of each followed range again, with the key's current value. That creates new
// revisions for the manager to receive, without any value that its parser could reject.
func Rewrite(c *Cluster, followed func() []delivery.Range) {
	chosen := map[delivery.Range]string{}
	program := Program{Name: "rewrite", Run: func(ctx context.Context, l *Ledger) error {
		pace := l.Pace()
		defer pace.End()
		for n := 1; pace.Next(ctx); n++ {
			before := chosen
			chosen = map[delivery.Range]string{}
			for _, r := range followed() {
				key := before[r]
				if key == "" {
					key, _ = RewritableKey(ctx, c, r)
				}
				if key != "" && !c.load.isQuiet(key) {
					chosen[r] = key
				}
			}
			for _, keys := range dueBatches(slices.Compact(slices.Sorted(maps.Values(chosen))), n) {
				done := l.rewrite(ctx, keys, n)
				isGone := func(_ delivery.Range, key string) bool {
					return slices.Contains(keys, key) && !slices.Contains(done, key)
				}
				maps.DeleteFunc(chosen, isGone)
			}
		}
		return ctx.Err()
	}}
	c.run.Go(func(ctx context.Context) { c.runProgram(ctx, program) })
}

// dueBatches returns the keys that the nth round of [Rewrite] updates, in batches that each fit into a transaction. Up to 128 keys are all
// updated in each round. More keys take turns, because the cost of judging a run grows with the number of updates times the number of
// watches. For example, each of 1,000 keys is updated in every eighth round.
//
// The batch with the first key is always due, and comes last, so that the key of [SampleRewrittenKey] gets an update in each round.
func dueBatches(keys []string, n int) (due [][]string) {
	const keysPerBatch, keysPerRound = 64, 128
	turns := (len(keys) + keysPerRound - 1) / keysPerRound
	for i, batch := range slices.Backward(slices.Collect(slices.Chunk(keys, keysPerBatch))) {
		if i == 0 || i%turns == n%turns {
			due = append(due, batch)
		}
	}
	return due
}

// rewrite puts again those of the keys that still exist without a lease, and returns them. It uses WithIgnoreValue, so it never undoes a
// manager's concurrent write, and an attempt that is executed twice does no harm.
func (l *Ledger) rewrite(ctx context.Context, keys []string, n int) (done []string) {
	var ops []clientv3.Op
	for _, key := range keys {
		ops = append(ops, clientv3.OpTxn(
			[]clientv3.Cmp{clientv3.Compare(clientv3.CreateRevision(key), ">", 0), clientv3.Compare(clientv3.LeaseValue(key), "=", 0)},
			[]clientv3.Op{clientv3.OpPut(key, "", clientv3.WithIgnoreValue())}, nil))
	}
	_ = l.cluster.Do(ctx, func(ctx context.Context, d engine.Direct) error { // fails only when the run is ending
		begun, restores := l.Elapsed(), l.Restores()
		resp, err := d.Txn(ctx).Then(ops...).Commit()
		l.mu.Lock()
		defer l.mu.Unlock()
		if err != nil || l.restores != restores {
			return err
		}
		var commits []record.Commit
		for i, key := range keys {
			if resp.Responses[i].GetResponseTxn().GetSucceeded() {
				done, commits = append(done, key), append(commits, record.Commit{
					Begun: begun, Cluster: l.cluster.name, Subject: record.Subject{Kind: RewriteKind.Name, Name: key},
					Value:    strconv.Itoa(n),
					Revision: resp.Header.Revision, Key: key,
				})
			}
		}
		l.record(commits...)
		l.rewritten = done
		return nil
	})
	return done
}

// SampleRewrittenKey returns a slice with one of the keys that [Rewrite] last updated, or an empty slice if it updated none.
func SampleRewrittenKey(c *Cluster) []string {
	c.ledger.mu.Lock()
	defer c.ledger.mu.Unlock()
	return c.ledger.rewritten[:min(1, len(c.ledger.rewritten))]
}
