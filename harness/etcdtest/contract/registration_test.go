package contract_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/etcdtest/contract"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/report/explain/snippets"
	"github.com/stormwatch/stormwatch/harness/record"
)

type registrationAdapter = func(contract.Process) (stop func() error, err error)

// registersWith returns a correct registration, except that value chooses the value for each round. It counts the rounds from zero.
func registersWith(value func(addr string, round int) string) registrationAdapter {
	return func(p contract.Process) (func() error, error) {
		round := -1
		go snippets.Retry(p.Context, func(ctx context.Context) error {
			round++
			return snippets.Register(ctx, p.Client, "/own/"+p.Addr, value(p.Addr, round), p.TTL)
		})
		return nil, nil
	}
}

func alwaysAddr(addr string, _ int) string { return addr }
func neverAddr(string, int) string         { return "" }

func addrOnlyAtFirst(addr string, round int) string {
	if round > 0 {
		return ""
	}
	return addr
}

// warmsUp returns an adapter that returns at once, and calls start 8 s later.
func warmsUp(start registrationAdapter) registrationAdapter {
	return func(p contract.Process) (func() error, error) {
		go func() {
			if !snippets.Pause(p.Context, 8*time.Second) {
				return
			}
			stop, err := start(p)
			p.Fail(err)
			<-p.Context.Done()
			if stop != nil {
				_ = stop()
			}
		}()
		return nil, nil
	}
}

func TestFaultWaitsForASlowRegistration(t *testing.T) {
	// alsoCaches returns a candidate whose cache is ready long before its registration.
	alsoCaches := func(register registrationAdapter) harness.Candidate {
		c := contract.NewCache("mine", nameInKey, func(p contract.Process) (func() []string, func() error, error) {
			_, _ = register(p)
			return crashOnly(0)(p)
		})
		c.Timing = func(bound.Manager) bound.Manager { return bound.Manager{LeaseTTL: 10 * time.Second} }
		return c
	}
	correct, neverRewrites := warmsUp(registersWith(alwaysAddr)), warmsUp(leaseKeeper)
	locksFirst := func(p contract.Process) (func() error, error) {
		lease, err := p.Client.Grant(p.Context, 10)
		if err != nil {
			return nil, err
		}
		_, _ = p.Client.Put(p.Context, "/starting", "", clientv3.WithLease(lease.ID))
		_, _ = p.Client.Revoke(p.Context, lease.ID)
		return neverRewrites(p)
	}

	for name, c := range map[string]struct {
		scenario  string
		candidate harness.Candidate
		want      string
	}{
		"its key is deleted":      {"registration-deleted", contract.NewRegistration("mine", neverRewrites), "key-not-rewritten"},
		"the same beside a cache": {"registration-deleted", alsoCaches(neverRewrites), "key-not-rewritten"},
		"the same after a lock":   {"registration-deleted", contract.NewRegistration("mine", locksFirst), "key-not-rewritten"},
		"it puts its key back":    {"registration-deleted", contract.NewRegistration("mine", correct), ""},
		"it cannot revoke":        {"close-while-everything-hangs", contract.NewRegistration("mine", correct), ""},
	} {
		t.Run(name, func(t *testing.T) {
			r := runScenario(t, c.scenario, c.candidate, 1)
			if c.want == "" {
				require.Equal(t, record.Passed, r.Outcome, r)
			} else {
				require.Contains(t, problemsOf(r), c.want, r)
			}
		})
	}
}

func TestKeyMustReturnWithItsAddress(t *testing.T) {
	run := func(value func(string, int) string) *harness.Result {
		return runScenario(t, "registration-deleted", contract.NewRegistration("mine", registersWith(value)), 1)
	}
	requireFailure(t, run(addrOnlyAtFirst), "own keys", "back without the address in its value")

	for _, value := range []func(string, int) string{alwaysAddr, neverAddr} {
		r := run(value)
		require.Equal(t, record.Passed, r.Outcome, r)
	}
}

func TestReadyMadeTestRequiresTheAddress(t *testing.T) {
	test := func(value func(string, int) string) func(*testing.T) {
		return func(t *testing.T) { contract.TestRegistration(t, registersWith(value)) }
	}
	testCases(t, map[string]modelCase{
		"it returns with an empty value": {test(addrOnlyAtFirst), "lost-lease", "lost-lease", "the address that its first value had"},
		"it returns with its address":    {test(alwaysAddr), "lost-lease", "", "kept +lost-lease"},
		"its value is always empty":      {test(neverAddr), "lost-lease", "", "kept +lost-lease"},
	})
}

func TestWriteWithoutADeadlineIsDiagnosed(t *testing.T) {
	c := contract.NewRegistration("mine", func(p contract.Process) (func() error, error) {
		go snippets.Retry(p.Context, func(ctx context.Context) error {
			err := snippets.Register(ctx, p.Client, "/own/"+p.Addr, p.Addr, p.TTL)
			_, _ = p.Client.Put(ctx, "/last-loss", p.Addr)
			return err
		})
		return nil, nil
	})
	r := runCandidate(t, c, func(w *harness.World, alpha *harness.Cluster) {
		var drops []*harness.Injection
		for _, m := range alpha.Members() {
			drops = append(drops, w.Inject(fault.DropAnswer(m, "Put")))
		}
		w.Inject(fault.LoseLease(alpha))
		w.Sleep(8 * time.Second)
		for _, drop := range drops {
			drop.Heal()
		}
		w.Sleep(40 * time.Second)
	})
	require.Contains(t, problemsOf(r), "no-retry", r)
}
