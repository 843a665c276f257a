package tidb

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
)

// invalidKeys returns a program that writes keys which a manager watches but must leave out of its view. They are a server with malformed
// info, the ttl key of a server without info, the checkpoint of a single store, and a task whose checkpoint is too short. The program
// writes them once.
func invalidKeys(unreadable, unknown string) harness.Program {
	info, ttl := serverKeys(unreadable)
	_, lone := serverKeys(unknown)
	return harness.Program{Name: "clutter", Run: func(ctx context.Context, l *harness.Ledger) error {
		err := l.Put(ctx,
			clientv3.OpPut(info, "{"), clientv3.OpPut(ttl, ttlValue()), clientv3.OpPut(lone, ttlValue()),
			clientv3.OpPut(checkpointPrefix+"backup/store/1", "12345678"), clientv3.OpPut(checkpointKey("torn"), "1234567"),
		)
		if err != nil {
			return err
		}
		<-ctx.Done()
		return ctx.Err()
	}}
}
