package scenarios_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// archiver returns a client that reads the orders once, and writes a key for each order, in transactions of batch puts. If halves is true,
// the client halves the batch size whenever etcd refuses a transaction.
func archiver(batch int, halves bool, keys map[string]string) harness.Candidate {
	return harness.NewClient("archiver", func(ctx context.Context, client *clientv3.Client) error {
		client.Watch(ctx, "/limit")
		orders, err := client.Get(ctx, "/orders/", clientv3.WithPrefix())
		if err != nil {
			return err
		}

		var puts []clientv3.Op
		for _, kv := range orders.Kvs {
			puts = append(puts, clientv3.OpPut("/archive"+string(kv.Key), ""))
		}

		for size := batch; len(puts) > 0 && ctx.Err() == nil; {
			size = min(size, len(puts))
			_, err := client.Txn(ctx).Then(puts[:size]...).Commit()
			switch {
			case err == nil:
				puts = slices.Delete(puts, 0, size)
			case halves:
				size /= 2
			default:
				pause(ctx, time.Second)
			}
		}

		<-ctx.Done()
		return nil
	}, harness.Keys(keys))
}

func TestLargePrefixesFindAnOversizedTransaction(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	s := scenarioByName(t, "large-prefixes")
	s.Programs = false // The scenario is meant for programs. Let it run Go code in virtual time instead.
	keys := map[string]string{"/limit": "17", "/orders/1": "open"}

	for name, c := range map[string]struct {
		client harness.Candidate
		want   record.Outcome
		text   string
	}{
		"fails a client that writes all keys in one transaction": {archiver(1000, false, keys), record.Failed, "too many operations"},
		"passes a client that writes each key in its own request": {
			archiver(1, false, keys), record.Passed, "299 copies of the given keys, such as /orders/10",
		},
		"passes a client that halves its batches after a refusal": {archiver(1000, true, keys), record.Passed, "299 copies"},
		"is skipped if the prefix that the client reads has no keys": {
			archiver(1000, false, map[string]string{"/limit": "17"}), record.Skipped, "reads no prefix",
		},
		"is skipped if the client declares no keys": {archiver(1000, false, nil), record.Skipped, "and there are none"},
	} {
		r := execute(t, s, c.client)
		require.Equal(t, c.want, r.Outcome, "%s: %s", name, r)
		require.Contains(t, r.String(), c.text, name)
	}
}
