package manager_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

// Manager.Close returns within its time limit and leaves no goroutine or connection behind, even if no etcd member answers requests, or
// even reads them.
func TestCloseIsBoundedWhileMembersHang(t *testing.T) {
	for name, inject := range map[string]func(*testcluster.FakeMember){
		"closes in time if no member answers requests":     func(m *testcluster.FakeMember) { m.Hang.Store(true) },
		"closes in time if all members are frozen":         (*testcluster.FakeMember).Freeze,
		"closes in time if all members refuse connections": func(m *testcluster.FakeMember) { m.Refuse.Store(true) },
	} {
		for _, late := range []time.Duration{0, time.Minute} {
			t.Run(name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					alpha := testcluster.StartFake(t, 3)
					injectAll := func() {
						for _, member := range alpha.Members {
							inject(member)
						}
					}
					cfg := configWith(guard.Options{})
					cfg.Registration = instance("one")
					if late == 0 {
						injectAll()
					}
					m := startManager(t, cfg, fakeTarget(alpha, "alpha"))
					time.Sleep(late)
					injectAll()
					time.Sleep(time.Second)
					begun := time.Now()
					require.NoError(t, m.Close())
					require.LessOrEqual(t, time.Since(begun), cfg.CloseBound())
					require.LessOrEqual(t, time.Since(begun), 5*time.Second+guard.CloseGrace)
					synctest.Wait()
					require.Empty(t, testcluster.Goroutines())
					for _, member := range alpha.Members {
						require.Zero(t, member.Open.Load())
					}
				})
			})
		}
	}
}

func TestHungClustersCloseConcurrently(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var fakes []*testcluster.Fake
		var targets []manager.Target
		for i := range 5 {
			fakes = append(fakes, testcluster.StartFake(t, 1))
			targets = append(targets, fakeTarget(fakes[i], fmt.Sprint(i)))
		}
		cfg := configWith(guard.Options{})
		m := startManager(t, cfg, targets...)
		time.Sleep(time.Second)
		for _, c := range fakes {
			c.Members[0].Freeze()
		}
		time.Sleep(time.Second)
		begun := time.Now()
		require.NoError(t, m.Close())
		require.LessOrEqual(t, time.Since(begun), cfg.CloseBound())
	})
}

// A member that has only just become silent has no recorded failures, so the manager may send the lease revocation to that member first. In
// this test CloseTimeout equals the timeout of one request, so the manager must not wait for the silent member before it tries another.
func TestLeaseRevokedDespiteSilentMembers(t *testing.T) {
	testutil.SkipIfShort(t)
	for name, inject := range map[string]func(*testcluster.FakeMember){
		"revokes the lease although some members answer no request": func(m *testcluster.FakeMember) { m.Hang.Store(true) },
		"revokes the lease although some members are frozen":        (*testcluster.FakeMember).Freeze,
	} {
		for silent := 1; silent <= 2; silent++ {
			for first := range 3 {
				for what, end := range map[string]func(m *manager.Manager) error{
					"revokes the lease when the cluster is removed": func(m *manager.Manager) error {
						return m.Apply(context.Background(), nil)
					},
					"revokes the lease when the manager is closed": (*manager.Manager).Close,
				} {
					t.Run(fmt.Sprintf("%s/%s/%d from m%d on", what, name, silent, first), func(t *testing.T) {
						synctest.Test(t, func(t *testing.T) {
							alpha := testcluster.StartFake(t, 3)
							cfg := configWith(guard.Options{})
							cfg.Registration = instance("one")
							cfg.RegisterTimeout, cfg.CloseTimeout = 2*time.Second, 2*time.Second
							m := startManager(t, cfg, fakeTarget(alpha, "alpha"))
							time.Sleep(time.Minute)
							require.Equal(t, 1, alpha.Leases())
							for i := range silent {
								inject(alpha.Members[(first+i)%3])
							}
							begun := time.Now()
							require.NoError(t, end(m))
							require.Zero(t, alpha.Leases(), "the lease is left behind")
							require.LessOrEqual(t, time.Since(begun), cfg.CloseBound())
							_, standing := alpha.Key(ownPrefix + "one/info")
							require.False(t, standing)
						})
					})
				}
			}
		}
	}
}

// If the only member hangs for the first 2.5 s of Close, the manager repeats the request to revoke its lease until the member answers.
func TestLeaseRevokedAfterMemberRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 1)
		cfg := configWith(guard.Options{})
		cfg.Registration = instance("one")
		m := startManager(t, cfg, fakeTarget(alpha, "alpha"))
		time.Sleep(time.Second)
		alpha.Members[0].Hang.Store(true)
		time.AfterFunc(2500*time.Millisecond, func() { alpha.Members[0].Hang.Store(false) })
		require.NoError(t, m.Close())
		require.Zero(t, alpha.Leases())
	})
}
