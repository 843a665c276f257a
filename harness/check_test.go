package harness_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// noDuplicates is an example of a user's Candidate.Check. It fails if the key /duplicate exists in etcd.
func noDuplicates(ctx context.Context, _ string, client *clientv3.Client) error {
	r, err := client.Get(ctx, "/duplicate")
	if err == nil && len(r.Kvs) > 0 {
		err = fmt.Errorf("two orders have the number %s", r.Kvs[0].Value)
	}
	return err
}

// runChecked runs a client that only watches, with check as its Candidate.Check. It returns the run's result and the verdict of that check.
func runChecked(
	t *testing.T, spec harness.Spec, check func(context.Context, string, *clientv3.Client) error, body func(*harness.World),
) (*harness.Result, record.Verdict) {
	testutil.SkipIfShort(t)
	c := harness.NewClient("mine", watching("/shop/", time.Hour), harness.Keys(shopKeys))
	c.Check = check
	s := harness.Scenario{Name: "a-test", Clusters: []harness.Spec{spec}, Body: body}
	r := harness.Execute(t.Context(), virtual.New(t, 1), s, c, harness.Options{Seed: 1})
	if i := slices.IndexFunc(r.Verdicts, func(v record.Verdict) bool { return v.Check == "end state" }); i >= 0 {
		return r, r.Verdicts[i]
	}
	return r, record.Verdict{}
}

var checkedCluster = harness.Spec{Name: "alpha", Members: 1}

// change applies an operation to the cluster, as the client under test might.
func change(ctx context.Context, w *harness.World, op clientv3.Op) {
	_ = w.Cluster("alpha").Do(ctx, func(ctx context.Context, d harness.Direct) error { _, err := d.Do(ctx, op); return err })
}

func addDuplicate(w *harness.World) {
	change(context.Background(), w, clientv3.OpPut("/duplicate", "17"))
}

func briefFault(w *harness.World) {
	delay := w.Inject(fault.DelayWatch(w.Cluster("alpha").Leader(), time.Millisecond))
	w.Sleep(time.Second)
	delay.Heal()
}

func TestFailedCheckSaysWhetherAFaultCameFirst(t *testing.T) {
	start := func(w *harness.World) { w.StartManager() }
	for want, test := range map[string]struct {
		steps   []func(*harness.World)
		trigger string
	}{
		`still failed \S+ after the last fault`:                    {[]func(*harness.World){start, briefFault, addDuplicate}, ""},
		"before the first fault too, so either the check .* wrong": {[]func(*harness.World){addDuplicate, start, briefFault}, rule.NoFault},
		"in a run without faults, so either the check .* wrong":    {[]func(*harness.World){start, addDuplicate}, rule.NoFault},
	} {
		r, v := runChecked(t, checkedCluster, noDuplicates, func(w *harness.World) {
			for _, step := range test.steps {
				step(w)
			}
		})
		require.Equal(t, []string{"end state"}, r.FailedChecks(), r)
		require.Regexp(t, want+": alpha: two orders have the number 17$", v.Evidence)
		require.Equal(t, test.trigger, v.Trigger, want)
		for _, sent := range r.Record.Traffic {
			require.NotContains(t, sent.Method, "Range", "the client only watches")
		}
	}
}

func TestCheckIsRetriedUntilItPasses(t *testing.T) {
	var repaired time.Duration
	secure := harness.Spec{Name: "alpha", Members: 1, Auth: true, TLS: true}
	r, v := runChecked(t, secure, noDuplicates, func(w *harness.World) {
		addDuplicate(w) // the user's check may fail at the start, as long as it passes at the end
		w.StartManager()
		briefFault(w)
		backlog := w.Bounds().Overtime() - time.Second
		repaired = w.Elapsed() + backlog
		w.Go(func(ctx context.Context) {
			select {
			case <-time.After(backlog):
				change(ctx, w, clientv3.OpDelete("/duplicate"))
			case <-ctx.Done():
			}
		})
	})
	require.Equal(t, record.Passed, r.Outcome, r)
	require.Equal(t, record.Passed, v.Outcome, v)
	require.InDelta(t, repaired, r.Record.ManagerClose, float64(time.Second))
}

func TestCheckIsSkippedAfterRestoreOrClose(t *testing.T) {
	for want, step := range map[string]func(*harness.World){
		"a restore has undone writes": func(w *harness.World) {
			w.Inject(fault.Backup(w.Cluster("alpha")))
			w.Inject(fault.Restore(w.Cluster("alpha")))
		},
		"the scenario has closed the client": (*harness.World).CloseManager,
	} {
		_, v := runChecked(t, checkedCluster, noDuplicates, func(w *harness.World) {
			w.StartManager()
			addDuplicate(w)
			step(w)
		})
		require.Equal(t, "end state skipped: your check, since "+want, v.String())
		require.Equal(t, rule.Untested, v.Rule)
	}
}

func TestSlowCheckLeavesTheRunUnjudged(t *testing.T) {
	slow := func(ctx context.Context, _ string, _ *clientv3.Client) error { <-ctx.Done(); return ctx.Err() }
	r, _ := runChecked(t, checkedCluster, slow, func(w *harness.World) { w.StartManager() })
	require.Equal(t, record.NotJudged, r.Outcome, r)
	require.Contains(t, r.Cause, "the check did not finish, so the state is unknown: alpha: no answer within 30s")
}

func TestCheckThatPanicsIsUsageError(t *testing.T) {
	broken := func(context.Context, string, *clientv3.Client) error { panic(errors.ErrUnsupported) }
	r, _ := runChecked(t, checkedCluster, broken, func(w *harness.World) { w.StartManager() })
	require.True(t, r.Usage, r)
	require.Contains(t, r.Cause, "the check cannot be run: alpha: panicked: unsupported operation")
}
