package tidb

import (
	"context"
	"encoding/binary"
	"strconv"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
)

// firstCheckpoint is about the size of a real TSO from the 2020s.
const firstCheckpoint = 450_000_000_000_000_000

// checkpointKey returns the key of a task's global checkpoint, which BR writes as 8 bytes, big endian.
func checkpointKey(task string) string { return checkpointPrefix + task + "/central_global" }

// advancer raises the global checkpoint of a log backup task by one at each load interval, like BR's advancer.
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

// restartingTask returns the program of a log backup task that keeps being restarted from an earlier checkpoint. The checkpoint barely
// moves, and is unreadable for a while. It is high only briefly, at the task's end: a restore must not bring a high value back during the
// next task, since a task never lowers its own checkpoint.
func restartingTask(task string) harness.Program {
	subject, key := harness.Subject{Kind: Checkpoint, Name: task}, checkpointKey(task)
	run := func(ctx context.Context, l *harness.Ledger) error {
		pace := l.Pace()
		defer pace.End()
		// The first key of a write must not come and go.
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
						return err // the run is over
					}
					select { // pausing the load must not delay the next good value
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
