package harness_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// document is the value and the revision of sharedKey from one read.
type document struct {
	value    string
	revision int64
}

// reviser returns a manager that reads sharedKey every 430 ms and publishes the value as its view. 200 ms after each read, the manager
// calls write with all its reads so far, oldest first.
func reviser(write func(context.Context, *clientv3.Client, []document) error) harness.Candidate {
	workload := harness.Writes(map[string]string{sharedKey: "{id}"})
	follow := func(ctx context.Context, c *clientv3.Client, publish func(harness.View)) error {
		var read []document
		runstate.Poll(ctx, 430*time.Millisecond, func() {
			if r, err := c.Get(ctx, sharedKey); err == nil && len(r.Kvs) > 0 {
				read = append(read, document{string(r.Kvs[0].Value), r.Kvs[0].ModRevision})
				publish(harness.View{Facts: workload.Facts(map[string]string{sharedKey: read[len(read)-1].value})})
				time.Sleep(200 * time.Millisecond)
				_ = write(ctx, c, read)
			}
		})
		return nil
	}
	return harness.NewCandidate("reviser", harness.Mirror{Follow: follow}.New, workload)
}

func TestOnlyABlindWriteBackLosesAnUpdate(t *testing.T) {
	type client = *clientv3.Client
	annotate := func(read []document) clientv3.Op {
		return clientv3.OpPut(sharedKey, strings.TrimSuffix(read[len(read)-1].value, " ok")+" ok")
	}
	do := func(ctx context.Context, c client, op clientv3.Op) error {
		_, err := c.Do(ctx, op)
		return err
	}
	for name, test := range map[string]struct {
		write func(context.Context, client, []document) error
		loses bool
	}{
		"reports a lost update for a plain put of an edited value": {
			func(ctx context.Context, c client, read []document) error { return do(ctx, c, annotate(read)) }, true,
		},
		"reports a lost update for a transaction without a comparison": {func(ctx context.Context, c client, read []document) error {
			return do(ctx, c, clientv3.OpTxn(nil, []clientv3.Op{annotate(read)}, nil))
		}, true},
		"passes a nested put guarded by an outer comparison": {func(ctx context.Context, c client, read []document) error {
			unchanged := clientv3.Compare(clientv3.ModRevision(sharedKey), "=", read[len(read)-1].revision)
			inner := clientv3.OpTxn(nil, []clientv3.Op{annotate(read)}, nil)
			return do(ctx, c, clientv3.OpTxn([]clientv3.Cmp{unchanged}, []clientv3.Op{inner}, nil))
		}, false},
		"passes a client that deliberately rolls every third value back": {func(ctx context.Context, c client, read []document) error {
			if n := len(read); n%3 == 0 && read[n-2].value < read[n-1].value {
				return do(ctx, c, clientv3.OpPut(sharedKey, read[n-2].value))
			}
			return nil
		}, false},
		"passes a client that always puts the same value": {func(ctx context.Context, c client, read []document) error {
			return do(ctx, c, annotate(read[:1]))
		}, false},
		"passes a plain put by a client that holds a lock": {func(ctx context.Context, c client, read []document) error {
			session, err := concurrency.NewSession(c)
			if err != nil {
				return err
			}
			defer session.Close()
			if err := concurrency.NewMutex(session, "/locks/document").Lock(ctx); err != nil {
				return err
			}
			return do(ctx, c, annotate(read))
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			r := execute(t, oneMember, reviser(test.write), func(w *harness.World) {
				w.StartManager()
				w.Sleep(10 * time.Second)
			})
			if !test.loses {
				require.Equal(t, record.Passed, r.Outcome, r)
				return
			}
			require.Regexp(t, `put an older value of /shop/document over a newer one .*\n.* based on 7300000\d\d, but another`,
				requireFailure(t, r, "nothing lost"))
			require.Equal(t, "lost-update", r.Failed()[0].Diagnosis)
		})
	}
}
