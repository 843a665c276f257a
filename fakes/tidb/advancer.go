package tidb

import (
	"context"
	"encoding/binary"
	"strconv"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
)

// firstCheckpoint is a realistic value for a TiDB timestamp (TSO) from the 2020s.
const firstCheckpoint = 450_000_000_000_000_000

// checkpointKey returns the key of a task's global checkpoint, which BR writes as 8 bytes, big endian.
func checkpointKey(task string) string { return checkpointPrefix + task + "/central_global" }

// advancer returns a program that raises the global checkpoint of a log backup task by one at each load interval, like the checkpoint
// advancer of BR, TiDB's backup tool.
func advancer(task string) harness.Program {
	subject, key := harness.Subject{Kind: Checkpoint, Name: task}, checkpointKey(task)
	run := func(ctx context.Context, l *harness.Ledger) error {
		pace := l.Pace()
		defer pace.End()
		for next := uint64(firstCheckpoint) + 1; pace.Next(ctx); next++ {
			if err := l.Write(ctx, subject, strconv.FormatUint(next, 10), clientv3.OpPut(key, encodeCheckpoint(next))); err != nil {
				return err
			}
		}
		return ctx.Err()
	}
	return harness.Program{Name: "advancer " + task, Run: run}
}

// encodeCheckpoint returns a checkpoint as BR writes it.
func encodeCheckpoint(checkpoint uint64) string {
	return string(binary.BigEndian.AppendUint64(nil, checkpoint))
}

// restartingTask returns the program of a log backup task that keeps being restarted from an earlier checkpoint. In each cycle it writes a
// checkpoint, a malformed value, and the next checkpoint. It then writes a much higher checkpoint, and deletes the key.
//
// The high checkpoint exists only briefly, so that a backup is unlikely to contain it. If a restore brought it back during the next cycle,
// the task would appear to lower its own checkpoint, which a real task never does.
func restartingTask(task string) harness.Program {
	subject, key := harness.Subject{Kind: Checkpoint, Name: task}, checkpointKey(task)
	run := func(ctx context.Context, l *harness.Ledger) error {
		pace := l.Pace()
		defer pace.End()
		// Ledger.Write decides from the key of the first operation whether a write has been applied. The checkpoint's key keeps being
		// deleted and recreated, so each write begins with the task's info key, which stays.
		write := func(value string, op clientv3.Op) error {
			return l.Write(ctx, subject, value, clientv3.OpPut("/tidb/br-stream/info/"+task, strconv.FormatInt(l.Stamp(), 10)), op)
		}
		put := func(checkpoint uint64) error {
			return write(strconv.FormatUint(checkpoint, 10), clientv3.OpPut(key, encodeCheckpoint(checkpoint)))
		}
		for first := uint64(firstCheckpoint); ; first += 2 {
			for _, step := range []func() error{
				func() error { return put(first) },
				func() error {
					if err := l.WriteUnreadable(ctx, subject, clientv3.OpPut(key, "1234567")); err != nil {
						return err // WriteUnreadable fails only when the run is over
					}
					// Wait on a timer instead of the pace, so that a pause of the load cannot leave the malformed value in place.
					select {
					case <-time.After(l.RefreshInterval() / 10):
					case <-ctx.Done():
					}
					return put(first + 1)
				},
				func() error {
					if err := put(first + 1000); err != nil {
						return err
					}
					return write("", clientv3.OpDelete(key))
				},
			} {
				if !pace.NextAfter(ctx, churnPeriod) {
					return ctx.Err()
				}
				if err := step(); err != nil {
					return err
				}
			}
		}
	}
	return harness.Program{Name: "restarted task " + task, Run: run}
}
