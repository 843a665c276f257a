package harness_test

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/fakes/lock"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

var twoClusters = []harness.Spec{{Name: "alpha", Members: 1}, {Name: "beta", Members: 1}}

// applyStub wraps a manager and replaces its Apply method.
type applyStub struct {
	harness.Manager
	apply func(context.Context, []harness.Target) error
}

func (a applyStub) Apply(ctx context.Context, targets []harness.Target) error {
	return a.apply(ctx, targets)
}

func TestApplyErrorFailsRun(t *testing.T) {
	for want, apply := range map[string]func(context.Context, []harness.Target) error{
		"Apply of [alpha]: no licence": func(context.Context, []harness.Target) error { return errors.New("no licence") },
		"Apply of [alpha]: panicked: no such target, in github.com/stormwatch/stormwatch/harness_test.": func(context.Context,
			[]harness.Target,
		) error {
			panic("no such target")
		},
	} {
		c := wrapPlain(func(m harness.Manager) harness.Manager { return applyStub{m, apply} })
		require.Contains(t, requireFailure(t, execute(t, oneMember, c, startManager), "start"), want)
	}
}

func TestHangingApplyIsReported(t *testing.T) {
	c := wrapPlain(func(m harness.Manager) harness.Manager {
		closed := make(chan struct{})
		stuck := applyStub{m, func(context.Context, []harness.Target) error { <-closed; return nil }}
		return closeStub{stuck, func() error { close(closed); return m.Close() }}
	})
	require.Contains(t, requireFailure(t, execute(t, oneMember, c, startManager), "start"), "Apply of [alpha] has not returned after")
}

func TestHungCallIsTheOnlyProblemAndNamesItsLine(t *testing.T) {
	for call, wrap := range map[string]func(harness.Manager, <-chan struct{}) harness.Manager{
		"Apply": func(m harness.Manager, never <-chan struct{}) harness.Manager {
			hang := applyStub{m, func(context.Context, []harness.Target) error { <-never; return nil }}
			return closeStub{hang, func() error { <-never; return nil }}
		},
		"Close": func(m harness.Manager, never <-chan struct{}) harness.Manager {
			return closeStub{m, func() error { <-never; return nil }}
		},
	} {
		t.Run(call, func(t *testing.T) {
			c := wrapPlain(func(m harness.Manager) harness.Manager { return wrap(m, make(chan struct{})) })
			r := execute(t, oneMember, c, startManager)
			require.Contains(t, r.FailedChecks(), "leaks")
			require.Regexp(t, `has 1 problem:\n\n1\. \w+: hung-\w+: `+call+`.*: it waits at manage_test\.go:\d+\n`,
				report.Problems([]*harness.Result{r}))
		})
	}
}

func TestHungMirrorNamesTheLineOfItsFollower(t *testing.T) {
	follow := func(context.Context, *clientv3.Client, func(harness.View)) error { select {} }
	c := plain()
	c.New = harness.Mirror{Follow: follow}.New
	r := execute(t, oneMember, c, startManager)
	require.Regexp(t, `\d\. leaks: hung-close: Close, .*: its goroutines wait at manage_test\.go:\d+\n`,
		report.Problems([]*harness.Result{r}))
}

// The harness cancels the context of Apply when Apply returns, so a manager must not use that context for background work.
func TestApplyContextEndsOnReturn(t *testing.T) {
	var applied context.Context
	c := wrapPlain(func(m harness.Manager) harness.Manager {
		return applyStub{m, func(ctx context.Context, targets []harness.Target) error {
			applied = ctx
			return m.Apply(ctx, targets)
		}}
	})
	r := execute(t, oneMember, c, func(w *harness.World) {
		w.StartManager()
		w.Sleep(w.Timing().Heartbeat)
		if applied.Err() == nil {
			w.Abort(errors.New("the context lives on"))
		}
	})
	require.Equal(t, record.Passed, r.Outcome, r.String())
}

func TestLeakedGoroutineIsReported(t *testing.T) {
	c := wrapPlain(func(m harness.Manager) harness.Manager {
		return applyStub{m, func(ctx context.Context, targets []harness.Target) error {
			go leakedLoop()
			return m.Apply(ctx, targets)
		}}
	})
	require.Contains(t, requireFailure(t, execute(t, oneMember, c, startManager), "leaks"), "leakedLoop")
}

func leakedLoop() { <-make(chan struct{}) }

func TestHangingCloseIsReported(t *testing.T) {
	c := wrapPlain(func(m harness.Manager) harness.Manager {
		return closeStub{m, func() error { <-make(chan struct{}); return nil }}
	})
	require.Contains(t, requireFailure(t, execute(t, oneMember, c, startManager), "leaks"), "Close, called at ")
}

func TestRemovedClusterIsFullyReleased(t *testing.T) {
	var m harness.Manager
	c := wrapPlain(func(made harness.Manager) harness.Manager { m = made; return made })
	r := execute(t, twoClusters, c, func(w *harness.World) {
		w.StartManager()
		w.Manage(w.Cluster("alpha"))
		if _, managed := m.View("beta"); managed {
			w.Abort(errors.New("beta is still managed"))
		}
	})
	require.Equal(t, record.Passed, r.Outcome, r.String())
	require.Len(t, r.Record.Tenures, 2)
	require.Positive(t, r.Record.Tenures[1].To)
}

// When a manager is given a cluster again that was taken from it, a new tenure begins. The new tenure's view may start from an older state,
// which does not count as a rollback.
func TestReaddedClusterStartsNewTenure(t *testing.T) {
	testutil.SkipIfShort(t)
	for _, c := range []harness.Candidate{plain(), scenarios.Reference()} {
		r := execute(t, twoClusters, c, func(w *harness.World) {
			w.StartManager()
			w.Manage(w.Cluster("alpha"))
			w.Sleep(w.Timing().Election)
			w.Manage(w.Clusters()...)
			w.RequireFresh(w.Cluster("beta"))
		})
		require.Equal(t, record.Passed, r.Outcome, r.String())
		require.Len(t, r.Record.Tenures, 3)
	}
}

// A stale view fails the run even if the manager later loses the cluster and gets it back, which starts a new tenure.
func TestStaleViewInEarlierTenureFails(t *testing.T) {
	testutil.SkipIfShort(t)
	r := execute(t, threeMembers, plain(), func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager(harness.WatchOn(alpha.Leader()))
		w.Inject(fault.HangDisk(alpha.Leader()))
		w.Sleep(w.Bounds().FailoverBound(2))
		w.Manage()
		w.Manage(alpha)
		w.Sleep(w.Bounds().FailoverBound(1))
	})
	require.Contains(t, requireFailure(t, r, "freshness"), "HangDisk(alpha/m")
}

func TestPlacementAttachesToGivenMember(t *testing.T) {
	for _, name := range []string{"m1", "m2", "m3"} {
		t.Run(name, func(t *testing.T) {
			r := execute(t, threeMembers, plain(), func(w *harness.World) {
				alpha := w.Cluster("alpha")
				w.StartManager(harness.WatchOn(alpha.Member(name)))
				if on := alpha.AttachedMembers(); len(on) != 1 || on[0].Name() != name {
					w.Abort(errors.New("it is elsewhere"))
				}
				watched, err := w.Resolve(harness.Ref{Cluster: "alpha", Member: harness.RoleWatched})
				if err != nil || watched.Name() != name {
					w.Abort(errors.New("the role says otherwise"))
				}
			})
			require.Equal(t, record.Passed, r.Outcome, r.String())
		})
	}
}

// The harness regards a manager without a watch as attached to the member that it last read from, unless that member has been removed
// since.
func TestPollerDetachesFromRemovedMember(t *testing.T) {
	const poll = 10 * time.Second
	reader := harness.NewCandidate("reader",
		harness.Mirror{Follow: func(ctx context.Context, client *clientv3.Client, publish func(harness.View)) error {
			for {
				if read, err := client.Get(ctx, counters.Prefix+"one"); err == nil && read.Count > 0 {
					publish(harness.View{Facts: harness.Facts{{Kind: "counter", Name: "one"}: string(read.Kvs[0].Value)}})
				}
				select {
				case <-time.After(poll):
				case <-ctx.Done():
					return ctx.Err()
				}
			}
		}}.New, counters.Workload())
	reader.Timing = func(harness.ManagerTiming) harness.ManagerTiming { return harness.ManagerTiming{Poll: poll} }
	r := execute(t, threeMembers, reader, func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager() // without WatchOn, so the manager connects to all members
		on := alpha.AttachedMembers()
		require.Len(t, on, 1)
		w.Inject(fault.RemoveMember(on[0]))
		require.NotEmpty(t, alpha.AttachedMembers())
	})
	require.Equal(t, record.Passed, r.Outcome, r.String())
}

func TestRequireSteadyDetectsLeaderChange(t *testing.T) {
	for name, test := range map[string]struct {
		fault func(*harness.Cluster) harness.Fault
		want  string
	}{
		"does not judge the run if the leader changes": {
			func(c *harness.Cluster) harness.Fault { return fault.MoveLeader(c.Followers()[0]) }, `alpha: leader "m`,
		},
		"passes if connections are reset and the leader stays": {
			func(c *harness.Cluster) harness.Fault { return fault.Reset(c.Leader()) }, "",
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := execute(t, threeMembers, plain(), func(w *harness.World) {
				alpha := w.Cluster("alpha")
				w.StartManager(harness.WatchOn(alpha.Leader()))
				// StartManager had closed the links to the other members. Give the manager time to reconnect to them.
				w.Sleep(5 * w.Timing().Election)
				hurt := w.Inject(test.fault(alpha))
				w.Sleep(w.Timing().Election)
				hurt.RequireSteady(alpha)
			})
			if test.want == "" {
				require.Equal(t, record.Passed, r.Outcome, r.String())
				return
			}
			require.Equal(t, record.NotJudged, r.Outcome, "the manager has done nothing wrong")
			require.Contains(t, r.Cause, test.want)
		})
	}
}

func TestSetupRandFollowsSeed(t *testing.T) {
	drawn := func(seed uint64) (draws []float64) {
		c := plain()
		c.New = func(s harness.Setup) (harness.Manager, error) {
			draws = []float64{s.Rand(), s.Rand(), s.Rand()}
			return nil, errors.New("enough")
		}
		s := harness.Scenario{Name: "a-test", Clusters: oneMember, Body: startManager}
		harness.Execute(t.Context(), virtual.New(t, seed), s, c, harness.Options{Seed: seed})
		return draws
	}
	first := drawn(1)
	require.Len(t, first, 3)
	require.Equal(t, first, drawn(1))
	require.NotEqual(t, first, drawn(2))
}

func TestResultMarshalsToJSONObject(t *testing.T) {
	r := execute(t, threeMembers, plain(), func(w *harness.World) {
		w.StartManager()
		w.Inject(fault.MoveLeader(w.Cluster("alpha").Followers()[0])).RequireRecovery(w.Cluster("alpha"))
	})
	text, err := json.Marshal(r)
	require.NoError(t, err)
	var got struct {
		Scenario, Engine, Manager, Workload, Again string
		Seed                                       uint64
		Outcome                                    record.Outcome
		RecoveryMS                                 *float64 `json:"recovery_ms"`
		BoundMS                                    *float64 `json:"bound_ms"`
		MaxStalenessMS                             float64  `json:"max_staleness_ms"`
		WallMS                                     float64  `json:"wall_ms"`
		VirtualMS                                  float64  `json:"virtual_ms"`
		Verdicts                                   []record.Verdict
	}
	require.NoError(t, json.Unmarshal(text, &got))
	require.Equal(t, record.Passed, got.Outcome, r.String())
	require.Equal(t, "a-test", got.Scenario)
	require.Equal(t, "counters", got.Workload)
	require.InDelta(t, r.Recovery.Seconds()*1000, *got.RecoveryMS, 0.001)
	require.InDelta(t, r.Bound.Seconds()*1000, *got.BoundMS, 0.001)
	require.Positive(t, got.WallMS)
	require.Equal(t, r.Verdicts, got.Verdicts)
}

// endpointsOnly withholds the dial options from a manager.
type endpointsOnly struct{ harness.Manager }

func (m endpointsOnly) Apply(ctx context.Context, targets []harness.Target) error {
	for i := range targets {
		targets[i].DialOptions = nil
	}
	return m.Manager.Apply(ctx, targets)
}

func TestClientsWithOnlyEndpointsAreDistinguished(t *testing.T) {
	c := plain()
	c.New = func(s harness.Setup) (harness.Manager, error) {
		m, err := plain().New(s)
		return endpointsOnly{m}, err
	}
	r := execute(t, oneMember, c, func(w *harness.World) {
		w.StartManager()
		w.StartRival()
	})

	require.Equal(t, record.Passed, r.Outcome, r.String())
	for _, manager := range []*record.Record{r.Record, r.Record.Others[0]} {
		require.Len(t, manager.Connections, 1)
		require.Len(t, manager.Watches, 1)
		require.Len(t, manager.DeliveryLog("alpha").Starts, 1)
	}
}

func TestEachApplyRotatesEndpoints(t *testing.T) {
	var given [][]string
	c := wrapPlain(func(m harness.Manager) harness.Manager {
		return applyStub{m, func(ctx context.Context, targets []harness.Target) error {
			given = append(given, targets[0].Endpoints)
			return m.Apply(ctx, targets)
		}}
	})
	three := []harness.Spec{{Name: "alpha", Members: 3}}
	execute(t, three, c, func(w *harness.World) {
		w.StartManager()
		w.Manage(w.Cluster("alpha"))
	})
	require.Len(t, given, 2)
	require.NotEqual(t, given[0], given[1])
	require.ElementsMatch(t, given[0], given[1])
}

// A manager must revoke every lease whose grant etcd has confirmed to it. A lease is no leak if the response to its grant was lost, or if
// etcd refused the manager's request to revoke it.
func TestManagerMustRevokeAcknowledgedLeases(t *testing.T) {
	returns := false
	c := harness.NewOwner("mine",
		harness.Mirror{Own: func(ctx context.Context, client *clientv3.Client, _ harness.Lock, owns func(bool)) error {
			owns(true)
			<-ctx.Done()
			owns(false)
			ctx, done := context.WithTimeout(context.Background(), 100*time.Millisecond)
			defer done()
			lease, err := client.Grant(ctx, 600)
			if err == nil && returns {
				_, err = client.Revoke(ctx, lease.ID)
			}
			return err
		}}, lock.Workload())
	for _, test := range []struct {
		fault          func(m harness.Referrer, method string) fault.Fault
		method         string
		returns, leaks bool
	}{
		{fault: fault.DropAnswer, method: "Status", leaks: true},
		{fault: fault.DropAnswer, method: "LeaseGrant"},
		{fault: fault.FailRequest, method: "LeaseRevoke", returns: true},
	} {
		returns = test.returns
		r := execute(t, oneMember, c, func(w *harness.World) {
			w.StartManager()
			w.Inject(test.fault(w.Cluster("alpha").Leader(), test.method))
			w.CloseManager()
		})
		require.Equal(t, test.leaks, slices.Contains(r.FailedChecks(), "leaks"), r.String())
	}
}

// This manager's Apply returns at once, at the instant at which a fault begins, and releases the removed cluster in the background. The
// release takes as long as a Close may take. The delay is no leak if the fault is in the removed cluster.
func TestBackgroundRemovalDuringFaultIsNoLeak(t *testing.T) {
	var delay time.Duration
	c := wrapPlain(func(m harness.Manager) harness.Manager {
		return applyStub{m, func(ctx context.Context, targets []harness.Target) error {
			if len(targets) == len(twoClusters) {
				return m.Apply(ctx, targets)
			}
			time.AfterFunc(delay, func() { _ = m.Apply(context.WithoutCancel(ctx), targets) })
			return nil
		}}
	})
	removeAlpha := func(hung string) *harness.Result {
		return execute(t, twoClusters, c, func(w *harness.World) {
			delay = w.Bounds().Close()
			w.StartManager()
			w.Inject(fault.HangDisk(w.Cluster(hung).Leader()))
			w.Manage(w.Cluster("beta"))
			w.Sleep(delay)
		})
	}

	r := removeAlpha("alpha")
	require.Equal(t, record.Passed, r.Outcome, r.String())
	require.Contains(t, removeAlpha("beta").FailedChecks(), "leaks", "a fault in another cluster is no excuse")
}
