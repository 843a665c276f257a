package attend_test

import (
	"context"
	"crypto/tls"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/attend"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/report/lanes"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestVerdictsUnderExternalFaults(t *testing.T) {
	testutil.Long(t)
	// The session reads each member once a second, so the start and the end of a member's silence may each be measured a second off. In
	// addition, a read times out just as the next read is due, and Go's scheduler decides whether the next read is sent.
	const silentForAMinute = `\S+ was silent for (5[89]|1m[0-2])s`
	calm := time.Minute
	restarts := 1
	if testutil.IsNightly() {
		calm = 10 * time.Minute
		restarts = 3
	}

	for name, test := range map[string]struct {
		hurt     func(w *harness.World, alpha *harness.Cluster)
		fails    bool // whether the program that relies only on its watch must fail
		wantText string
		tried    string
		slow     bool
	}{
		"both programs pass without a fault": {
			tried: "^no member was silent or behind for more than 2s$",
			hurt:  func(w *harness.World, _ *harness.Cluster) { w.Sleep(calm) },
		},
		"only the watching program fails if the leader's disk hangs": {
			fails: true, wantText: ".alpha answers again", tried: "^" + silentForAMinute + "$",
			hurt: func(w *harness.World, alpha *harness.Cluster) {
				hang := w.Inject(fault.HangDisk(alpha.Leader()))
				w.Sleep(time.Minute)
				hang.Heal()
			},
		},
		"only the watching program fails if each member's disk hangs in turn": {
			fails: true, tried: "^each member was in trouble: (" + silentForAMinute + "(, )?){3}$", slow: true,
			hurt: func(w *harness.World, alpha *harness.Cluster) {
				for _, m := range alpha.Members() {
					hang := w.Inject(fault.HangDisk(m))
					w.Sleep(time.Minute)
					hang.Heal()
					w.Sleep(30 * time.Second)
				}
			},
		},
		"only the watching program fails if its member delays watch events": {
			fails: true, tried: `^\S+ was behind for (59|1m0)s$`,
			hurt: func(w *harness.World, alpha *harness.Cluster) {
				late := w.Inject(fault.DelayWatch(alpha.Leader(), 30*time.Second))
				w.Sleep(time.Minute)
				late.Heal()
			},
		},
		"both programs pass a rolling restart": {hurt: func(w *harness.World, alpha *harness.Cluster) {
			for range restarts {
				w.Inject(fault.RollingRestart(alpha)).Heal()
				w.Sleep(time.Minute)
			}
		}},
		"only the watching program fails after a restore from a backup": {
			fails: true, wantText: "the cluster was restored: its revision fell from",
			hurt: func(w *harness.World, alpha *harness.Cluster) {
				w.Inject(fault.Backup(alpha))
				w.Sleep(time.Minute)
				w.Inject(fault.Restore(alpha))
				w.Sleep(time.Minute)
			},
		},
		"both programs pass five minutes without a quorum": {
			tried: `^no member answered for (4m5[89]|5m\d+)s`,
			hurt: func(w *harness.World, alpha *harness.Cluster) {
				lost := w.Inject(fault.LoseQuorum(alpha))
				w.Sleep(5 * time.Minute)
				lost.Heal()
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			if test.slow {
				testutil.Nightly(t)
			}

			body := func(w *harness.World) {
				alpha := w.Cluster("alpha")
				w.StartManager(harness.WatchOn(alpha.Leader()))
				test.hurt(w, alpha)
				w.Sleep(30 * time.Second)
			}
			naive, good := runSession(t, watchingProgram, nil, body), runSession(t, pollingProgram, nil, body)
			require.NoError(t, firstError(naive, good))
			require.Empty(t, good.failed(), "%v", good.results)
			if test.fails {
				require.Equal(t, []string{"freshness"}, naive.failed())
			} else {
				require.Empty(t, naive.failed(), "%v", naive.results)
			}
			require.Contains(t, strings.Join(good.reports, "\n"), test.wantText)
			for _, v := range good.results[0].Verdicts {
				if v.Check == "load" {
					require.Regexp(t, test.tried, v.Evidence)
				}
			}
		})
	}
}

// Members stop and start every 5 s here. These restarts must not extend the staleness limit, or a view that is stuck for 40 s would pass.
func TestStaleViewFailsDuringMemberRestarts(t *testing.T) {
	testutil.SkipIfShort(t)
	stuck := func(ctx context.Context, target harness.Target, report func(map[string]any)) {
		began, old := time.Now(), map[string]any{}
		pollingProgram(ctx, target, func(view map[string]any) {
			if since := time.Since(began); since < 10*time.Second || since > 50*time.Second {
				old = view
			}
			report(old)
		})
	}
	s := runSession(t, stuck, nil, func(w *harness.World) {
		w.StartManager()
		for i := range 6 {
			away := w.Inject(fault.Kill(w.Cluster("alpha").Members()[i%3]))
			w.Sleep(5 * time.Second)
			away.Heal()
			w.Sleep(5 * time.Second)
		}
	})
	require.NoError(t, s.err)
	require.Equal(t, []string{"freshness"}, s.failed())
}

func TestUnreachableEndpointIsReported(t *testing.T) {
	testutil.SkipIfShort(t)
	mistyped := func(o *attend.Options) {
		right := o.Config
		o.Config = func() (clientv3.Config, error) {
			c, err := right()
			c.Endpoints = append(slices.Clone(c.Endpoints), "http://nobody:2379")
			return c, err
		}
	}
	s := runSession(t, pollingProgram, mistyped, func(w *harness.World) {
		w.StartManager()
		w.Sleep(time.Minute)
	})
	require.Empty(t, s.failed(), "%v", s.results)
	require.Contains(t, strings.Join(s.reports, "\n"), "one endpoint has not answered yet: nobody: ")
}

// etcd 3.6.9 denies the Status request, which names the leader, to users who are not administrators. An interceptor simulates that here.
func TestDeniedStatusIsReportedOnce(t *testing.T) {
	testutil.SkipIfShort(t)
	refuses := func(
		ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
	) error {
		if method == pb.Maintenance_Status_FullMethodName {
			return rpctypes.ErrGRPCPermissionDenied
		}
		return invoke(ctx, method, req, reply, conn, opts...)
	}
	s := runSession(t, pollingProgram, func(o *attend.Options) {
		right := o.Config
		o.Config = func() (clientv3.Config, error) {
			c, err := right()
			c.DialOptions = append(slices.Clone(c.DialOptions), grpc.WithChainUnaryInterceptor(refuses))
			return c, err
		}
	}, func(w *harness.World) {
		w.StartManager()
		w.Sleep(time.Minute)
	})
	require.NoError(t, s.err)
	const why = "this version of etcd tells only administrators which member leads"
	require.Equal(t, 1, strings.Count(strings.Join(s.reports, "\n"), why), s.reports)
	require.Equal(t, record.Passed, s.results[0].Outcome)
	require.Contains(t, s.results[0].Record.Notes[0].Text, why)
}

func TestDiscoverFindsUnlistedMembers(t *testing.T) {
	testutil.SkipIfShort(t)
	one := func(o *attend.Options) {
		complete := o.Config
		o.Discover, o.Config = true, func() (clientv3.Config, error) {
			c, err := complete()
			c.Endpoints = c.Endpoints[:1]
			return c, err
		}
	}
	s := runSession(t, pollingProgram, one, func(w *harness.World) {
		w.StartManager()
		w.Inject(fault.AddMember(w.Cluster("alpha")))
		w.Sleep(2 * time.Minute)
	})
	require.NoError(t, s.err)
	require.Len(t, s.results[0].Record.Clusters[0].Members, 4)
}

// withWrongTLS gives the session wrong TLS settings from its second to its fourth minute, so that the session reaches no member. The
// program under test has its own settings, and keeps working.
func withWrongTLS(o *attend.Options) {
	began, right, other := time.Now(), o.Config, &tls.Config{MinVersion: tls.VersionTLS12}
	o.Config = func() (clientv3.Config, error) {
		c, err := right()
		if since := time.Since(began); since > time.Minute && since < 4*time.Minute {
			c.TLS, c.Endpoints = other, slices.Clone(c.Endpoints)
			for i, e := range c.Endpoints {
				c.Endpoints[i] = strings.Replace(e, "http:", "https:", 1)
			}
		}
		return c, err
	}
}

func TestNoFailureWhileNoMemberAnswers(t *testing.T) {
	testutil.Long(t)
	claims := []time.Duration{time.Minute + 2*time.Second} // when a program takes the lock
	if testutil.IsNightly() {
		claims = append(claims, 2*time.Minute)
	}

	for name, rest := range map[string]func(w *harness.World, alpha *harness.Cluster){
		"nothing fails if the session reaches no member until its end": func(*harness.World, *harness.Cluster) {},
		"nothing fails if the writes that the session missed are compacted": func(w *harness.World, alpha *harness.Cluster) {
			w.Inject(fault.Compact(alpha))
			w.Sleep(2 * time.Minute)
		},
	} {
		t.Run(name, func(t *testing.T) {
			body := func(w *harness.World) {
				w.StartManager()
				w.Sleep(3 * time.Minute)
				rest(w, w.Cluster("alpha"))
			}
			s := runSession(t, pollingProgram, withWrongTLS, body)
			require.NoError(t, s.err)
			require.Empty(t, s.failed(), "%v", s.results)
			require.Contains(t, strings.Join(s.reports, "\n"), "no member answers")
			for _, after := range claims {
				late := func(ctx context.Context, target harness.Target, report func(map[string]any)) {
					client, _ := clientv3.New(target.Config())
					defer client.Close()
					began := time.Now()
					pollingProgram(ctx, target, func(view map[string]any) {
						if time.Since(began) > after {
							_, _ = client.Put(ctx, "/election/one", "me")
							view["owns"] = []string{"leader"}
						}
						report(view)
					})
				}
				s = runSession(t, late, func(o *attend.Options) { withLock(o); withWrongTLS(o) }, body)
				require.NoError(t, s.err)
				require.Empty(t, s.failed(), "%v", s.results)
			}
		})
	}
}

// owner returns a program that writes a leased key and claims the lock "leader". The program renews the lease only if renews is set.
func owner(renews bool) func(context.Context, harness.Target, func(map[string]any)) {
	return func(ctx context.Context, target harness.Target, report func(map[string]any)) {
		client, _ := clientv3.New(target.Config())
		defer client.Close()
		lease, err := client.Grant(ctx, 5)
		if err == nil {
			_, err = client.Put(ctx, "/election/one", "me", clientv3.WithLease(lease.ID))
		}
		if err != nil {
			return
		}
		report(map[string]any{"owns": []string{"leader"}})
		if renews {
			renewals, _ := client.KeepAlive(ctx, lease.ID)
			for range renewals { // drain the responses until the renewals stop
			}
		}
		<-ctx.Done()
	}
}

func withLock(o *attend.Options) {
	o.ViewPrefixes, o.Locks = nil, []harness.Lock{{Subject: harness.Subject{Name: "leader"}, Prefix: "/election/"}}
}

// A program that never renews its lease loses its key after 5 s. It still claims the lock, so it fails the check "one owner".
func TestOwnerWithoutKeyFailsOnExternalCluster(t *testing.T) {
	testutil.SkipIfShort(t)
	body := func(w *harness.World) {
		w.StartManager()
		w.Sleep(time.Minute)
	}
	require.Equal(t, []string{"one owner"}, runSession(t, owner(false), withLock, body).failed())
	good := runSession(t, owner(true), withLock, body)
	require.Empty(t, good.failed(), "%v", good.results)
	require.Equal(t, record.Passed, good.results[0].Outcome)
}

func firstError(all ...*sessionOutput) error {
	for _, s := range all {
		if s.err != nil {
			return s.err
		}
	}
	return nil
}

func TestKilledLeaderIsNotShownAsStaleLeader(t *testing.T) {
	testutil.SkipIfShort(t)
	s := runSession(t, pollingProgram, nil, func(w *harness.World) {
		w.StartManager()
		w.Sleep(10 * time.Second)
		w.Inject(fault.Kill(w.Cluster("alpha").Leader()))
		w.Sleep(20 * time.Second)
	})
	require.NoError(t, s.err)
	words := strings.Join(lanes.Words(report.NewRun(s.results[0], "")), "\n")
	require.Equal(t, 2, strings.Count(words, "leads from"), words)
	require.NotContains(t, words, "believes")
	require.NotContains(t, words, ": .")
}
