package harness_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

const sharedKey = "/shop/document"

// editor returns a manager that polls sharedKey, which the workload writes too. The manager publishes the value in its first views polls,
// and then stops publishing. Whenever it reads a value that does not end in "done", it applies the operation that edit returns.
func editor(views int, edit func(value string) clientv3.Op) harness.Candidate {
	workload := harness.Writes(map[string]string{sharedKey: "{id}"})
	follow := func(ctx context.Context, c *clientv3.Client, publish func(harness.View)) error {
		runstate.Poll(ctx, 200*time.Millisecond, func() {
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			read, err := c.Get(ctx, sharedKey)
			if err != nil {
				return
			}
			values := map[string]string{}
			for _, kv := range read.Kvs {
				if values[sharedKey] = string(kv.Value); !strings.HasSuffix(values[sharedKey], "done") {
					unchanged := clientv3.Compare(clientv3.ModRevision(sharedKey), "=", kv.ModRevision)
					_, _ = c.Txn(ctx).If(unchanged).Then(edit(values[sharedKey])).Commit()
				}
			}
			if views--; views >= 0 {
				publish(harness.View{Facts: workload.Facts(values)})
			}
		})
		return nil
	}
	return harness.NewCandidate("editor", harness.Mirror{Follow: follow}.New, workload)
}

// The manager overwrites the shared key for each event, but lags two events behind. So after its own write, its view shows a value that the
// workload committed before that write. This must not count as a rollback of the view.
func TestLaggingWriterDoesNotGoBack(t *testing.T) {
	workload := harness.Writes(map[string]string{sharedKey: "{id}"})
	follow := func(ctx context.Context, c *clientv3.Client, publish func(harness.View)) error {
		var backlog []string
		for response := range c.Watch(ctx, sharedKey) {
			for _, e := range response.Events {
				if value := string(e.Kv.Value); value != "done" {
					backlog = append(backlog, value)
				}
			}
			for ; len(backlog) > 2; backlog = backlog[1:] {
				if _, err := c.Put(ctx, sharedKey, "done"); err != nil {
					return err
				}
				for _, value := range []string{backlog[0], "done"} {
					publish(harness.View{Facts: workload.Facts(map[string]string{sharedKey: value})})
					time.Sleep(100 * time.Millisecond)
				}
			}
		}
		return nil
	}
	client := harness.NewCandidate("lagging", harness.Mirror{Follow: follow}.New, workload)
	r := execute(t, oneMember, client, func(w *harness.World) { w.StartManager() })
	require.Equal(t, record.Passed, r.Outcome, r)
}

func TestClientMayWriteTheWrittenKey(t *testing.T) {
	const always = 1 << 30
	annotate := func(value string) clientv3.Op { return clientv3.OpPut(sharedKey, value+" done") }
	for name, test := range map[string]struct {
		client harness.Candidate
		failed []string
	}{
		"passes a client that appends to the workload's value": {editor(always, annotate), nil},
		"passes a client that replaces the workload's value": {
			editor(always, func(string) clientv3.Op { return clientv3.OpPut(sharedKey, "done") }), nil,
		},
		"passes a client that deletes the workload's key": {
			editor(always, func(string) clientv3.Op { return clientv3.OpDelete(sharedKey) }), nil,
		},
		"fails a client that keeps writing but stops updating its view": {editor(20, annotate), []string{"freshness"}},
	} {
		t.Run(name, func(t *testing.T) {
			r := execute(t, []harness.Spec{{Name: "alpha", Members: 1}}, test.client, func(w *harness.World) {
				alpha := w.Cluster("alpha")
				w.StartManager()
				w.Sleep(1300 * time.Millisecond) // lets the client edit the workload's latest value before the backup
				w.Inject(fault.Backup(alpha))
				w.Sleep(2 * time.Second)
				release := w.HoldValues(alpha)
				w.Inject(fault.RestoreBumped(alpha))
				release()
			})
			require.Equal(t, test.failed, r.FailedChecks(), r)
			require.NotEqual(t, record.NotJudged, r.Outcome, r)
		})
	}
}
