package scenarios_test

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

var quota = harness.Subject{Kind: "setting", Name: "quota"}

// quotaWorkload returns a workload that sets and deletes a key whose default value is "none". For each deletion, the workload records one
// of the values in deleted as the value that a view should show.
func quotaWorkload(deleted ...string) *harness.Workload {
	write := func(ctx context.Context, l *harness.Ledger) (err error) {
		pace := l.Pace()
		defer pace.End()

		for n := 1; err == nil && pace.Next(ctx); n++ {
			if n%3 == 0 {
				err = l.Write(ctx, quota, deleted[n%len(deleted)], clientv3.OpDelete("/quota"))
			} else {
				err = l.Write(ctx, quota, strconv.Itoa(n), clientv3.OpPut("/quota", strconv.Itoa(n)))
			}
		}
		return err
	}

	return &harness.Workload{
		Name: "quota", Prefixes: []string{"/quota"}, Kinds: []harness.Kind{{Name: quota.Kind, Every: 1}},
		Facts: func(values map[string]string) harness.Facts {
			return harness.Facts{quota: cmp.Or(values["/quota"], "none")}
		},
		Programs: func() []harness.Program { return []harness.Program{{Name: "operator", Run: write}} },
	}
}

func TestViewMayShowTheWorkloadsDefault(t *testing.T) {
	if testutil.Delegated(t) {
		return
	}

	for _, test := range []struct {
		deleted, shown string
		want           record.Outcome
	}{
		{"", "none", record.Passed},
		{"none", "none", record.Passed},
		{"none,", "none", record.Passed},
		{",none", "none", record.Passed},
		{"", "", record.Passed},
		{"", "unlimited", record.Failed},
	} {
		follow := func(ctx context.Context, client *clientv3.Client, publish func(harness.View)) error {
			show := func(value string) { publish(harness.View{Facts: harness.Facts{quota: cmp.Or(value, test.shown)}}) }
			show("")
			for response := range client.Watch(ctx, "/quota", clientv3.WithRev(1)) {
				if response.Header.Revision%10 == 0 { // The client pauses, so that its view falls behind by several updates.
					pause(ctx, 1700*time.Millisecond)
				}
				for _, e := range response.Events {
					show(string(e.Kv.Value))
				}
			}
			return nil
		}

		c := harness.NewCandidate("quota", harness.Mirror{Follow: follow}.New, quotaWorkload(strings.Split(test.deleted, ",")...))
		r := execute(t, scenarioByName(t, "leader-moved"), c)
		require.Equal(t, test.want, r.Outcome, "%+v: %s", test, r)
	}
}
