package contract_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/etcdtest/contract"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

const quiet = "-test.v=false"

// shabbyCache is a cache that breaks many promises. It makes 20 extra reads before each load, so that each failure prints a long timeline.
func shabbyCache(p contract.Process) (func() []string, func() error, error) {
	var view contract.View
	go pause(p.Context, 24*time.Hour)
	return view.Values, flaw("recovers").repeat(p, func(ctx context.Context, client *clientv3.Client) error {
		for _, letter := range "ghijklmnopqrstuvwxyz" {
			_, _ = client.Get(ctx, "/config/"+string(letter))
		}
		list, err := client.Get(ctx, "/services/", clientv3.WithPrefix(), clientv3.WithLimit(100))
		if err != nil {
			return err
		}
		defer view.Replace()
		for _, kv := range list.Kvs {
			view.Put(string(kv.Key), string(kv.Value))
		}
		for response := range client.Watch(ctx, "/services/", clientv3.WithPrefix()) {
			flaw("deletes").apply(&view, response.Events)
		}
		return nil
	}), nil
}

func TestPastedLineMakesRedTestGreen(t *testing.T) {
	testutil.Long(t)
	const variable = "STORMWATCH_TEST_KNOWN"
	red := inChild(t, func(t *testing.T) {
		o := contract.Options{Client: harness.RecommendedSettings, Known: os.Getenv(variable), Chaos: etcdtest.Options{Runs: 3}}
		contract.TestCache(t, entry, shabbyCache, o)
	}, "", quiet)
	require.GreaterOrEqual(t, red.stories(), 5, red)
	require.LessOrEqual(t, strings.Count(string(red), "\n"), 200, red)
	require.NotContains(t, red, "Waive")
	line := regexp.MustCompile(`Known: "(.*)",\nFAIL\n$`).FindStringSubmatch(string(red))
	require.NotNil(t, line, red)

	green := runChild(t, []string{variable + "=" + line[1]}, "")
	require.NotContains(t, green, "FAIL")
	require.Subset(t, green.promises("known"), strings.Fields(line[1]), green)
	require.GreaterOrEqual(t, green.stories(), 5)
}

func TestKnownAcceptsOnlyItsPromises(t *testing.T) {
	known := func(names string) contract.Options { return contract.Options{Known: names} }
	crashes := func(*contract.Process) { time.AfterFunc(9*time.Minute, func() { panic("a crash") }) }
	isolated := contract.Options{Known: "recovers", Chaos: etcdtest.Options{Isolate: true}}
	blocks := func(p *contract.Process) {
		p.Fail(nil)
		<-p.Context.Done()
	}
	losesLease := with("registration", "lost-lease", known("lost-lease"))

	testCases(t, map[string]modelCase{
		"a failure that a known flaw causes is shown as blocked": {
			losesLease, "lost-lease|long-outage", "", `blocked +long-outage +by lost-lease`,
		},
		"a known flaw blocks another promise even if its own test is not selected": {
			losesLease, "long-outage", "", `blocked +long-outage +by lost-lease`,
		},
		"a broken promise that is not in Known fails the test": {
			with("registration", "expires", known("stops")), "expires", "expires", `Known: "stops expires",`,
		},
		"a known promise is accepted when it breaks in the run of another promise": {
			with("cache", "steady", known("steady")), "compaction", "", `known +steady`,
		},
		"a panic in a long outage is accepted if recovers is known": {
			registrationAfter(crashes, isolated), "long-outage", "", `blocked +long-outage +by recovers`,
		},
		"an adapter that never returns fails although registers is known": {
			registrationAfter(blocks, known("registers")), "registers", "registers",
			`(?s)Fail\(nil\).*the adapter +has not returned.*Known cannot accept this failure.*hung-leader[^\n]*\n--- FAIL`,
		},
	})
}

func TestUntestedKnownExcusesNoNamedRun(t *testing.T) {
	r := inChild(t, with("registration", "long-outage", contract.Options{Known: "lost-lease"}), "^long-outage$/^healthy$")
	require.Equal(t, []string{"long-outage"}, r.promises("broken"), r)
	require.Equal(t, 1, r.stories(), r)
	require.True(t, r.hasFailed(), r)
}

// stuckAfterRefusal is a registration whose stop blocks for good if etcd refuses a request.
func stuckAfterRefusal(p contract.Process) (func() error, error) {
	stop, err := flawless.registration(p)
	return func() error {
		if _, err := p.Client.Delete(p.Context, "/draining"); errors.Is(err, rpctypes.ErrTooManyRequests) {
			<-p.Context.Done()
		}
		return stop()
	}, err
}

func TestFailfastGoesOnAfterKnownFailure(t *testing.T) {
	r := inChild(t, func(t *testing.T) {
		contract.TestRegistration(t, func(p contract.Process) (func() error, error) {
			if _, err := p.Client.Get(p.Context, "/version"); err != nil {
				return nil, nil // After a failed read, this component never registers.
			}
			return stuckAfterRefusal(p)
		}, contract.Options{Known: "recovers", Chaos: etcdtest.Options{Runs: 50}})
	}, "^stops$", "-test.failfast")
	require.Contains(t, r, "put down to recovers")
	require.Equal(t, []string{"stops"}, r.promises("broken"), r)
}

func TestOrderOfTurnsChangesNoVerdict(t *testing.T) {
	testutil.Long(t)
	const variable = "STORMWATCH_TEST_SLOW"
	const promises = "^(stops|stops-in-recovery)$"
	fast := inChild(t, func(t *testing.T) {
		if os.Getenv(variable) != "" {
			contract.EndEachTurnAtOnce()
		}
		contract.TestRegistration(t, stuckAfterRefusal, contract.Options{Known: "stops"})
	}, promises)

	for _, r := range []report{fast, runChild(t, []string{variable + "=1"}, promises)} {
		require.NotContains(t, r, "FAIL")
		require.Equal(t, []string{"stops-in-recovery<stops"}, r.promises("blocked"), r)
	}
}

func TestRecoversNotesItsOneMember(t *testing.T) {
	for members, hasNote := range map[int]bool{0: true, 3: false} {
		t.Run(fmt.Sprintf("Members=%d gives hasNote=%t", members, hasNote), func(t *testing.T) {
			options := contract.Options{Chaos: etcdtest.Options{Members: members, Runs: 2}}
			r := inChild(t, with("registration", flawless, options), "^recovers$")
			require.Equal(t, []string{"recovers"}, r.promises("kept"), r)
			require.Equal(t, hasNote, strings.Contains(string(r), "(on one etcd member"), r)
		})
	}
}

func TestFixedPromiseIsAnnounced(t *testing.T) {
	r := inChild(t, with("registration", flawless, contract.Options{Known: "expires"}), "^expires$", quiet)
	require.Contains(t, r, "has kept expires: if you have fixed it, remove it from Known\nPASS")
}

func TestScriptsComeBeforeSearches(t *testing.T) {
	r := inChild(t, with("cache", "deletes", contract.Options{}), "^(stops|deletes)$", "-test.failfast")
	require.Equal(t, []string{"deletes"}, r.promises("broken"), r)
	require.Contains(t, r, "1 run passed, 0 with a fault")
}

func TestConfigServesOwnClient(t *testing.T) {
	ownClient := func(t *testing.T) {
		contract.TestRegistration(t, func(p contract.Process) (stop func() error, err error) {
			if p.Client, err = clientv3.New(p.Config); err != nil {
				return nil, err
			}
			return flawless.registration(p)
		}, contract.Options{Client: harness.RecommendedSettings, Chaos: etcdtest.Options{TLS: true, Auth: true}})
	}
	r := inChild(t, ownClient, "^(registers|half-open)$")
	require.Equal(t, []string{"registers", "half-open"}, r.promises("kept"), r)
}

func TestNilEntryIsAnError(t *testing.T) {
	r := inChild(t, func(t *testing.T) { contract.TestCache(t, nil, flawless.cache) }, "")
	require.Contains(t, r, "entry is nil")
	require.NotContains(t, r, "panic")
}

func TestSearchShowsOnlyEndOfFailedLog(t *testing.T) {
	logs := func(p *contract.Process) {
		for range 600 {
			fmt.Println("a line of its log")
		}
		client, _ := clientv3.New(clientv3.Config{Endpoints: p.Endpoints})
		client.GetLogger().Warn("a warning of clientv3")
	}
	subject := registrationAfter(logs, contract.Options{Chaos: etcdtest.Options{Isolate: true}})

	search := inChild(t, subject, "^(registers|keys-deleted)$")
	require.Equal(t, 15, strings.Count(string(search), "a line of its log"))
	require.NotContains(t, search, "a warning of clientv3")

	single := runChild(t, nil, "^keys-deleted$/^healthy$")
	require.Equal(t, 600, strings.Count(string(single), "a line of its log"))
	require.Contains(t, single, "a warning of clientv3")

	require.Contains(t, runChild(t, []string{"ETCD_CLIENT_DEBUG=warn"}, "^keys-deleted$"), "a warning of clientv3")
}

func TestPanicInBackgroundAdvisesIsolate(t *testing.T) {
	crashes := func(*contract.Process) { go func() { panic("a crash") }() }
	r := inChild(t, registrationAfter(crashes), "^registers$")
	require.Regexp(t, `panic: a crash\n\ngoroutine .*set Chaos.Isolate`, r)
}

func TestWaiveRejectsComponentThatNeverStarts(t *testing.T) {
	errStart := errors.New("no such file")
	for name, subject := range map[string]func(*testing.T){
		"a cache whose start returns an error fails despite the waiver": func(t *testing.T) {
			start := func(contract.Process) (func() []string, func() error, error) { return nil, nil, errStart }
			contract.TestCache(t, entry, start, contract.Options{Waive: "follows"})
		},
		"a registration that exits right after its start fails despite the waiver": func(t *testing.T) {
			start := func(p contract.Process) (func() error, error) {
				go p.Fail(errStart)
				return nil, nil
			}
			contract.TestRegistration(t, start, contract.Options{Waive: "registers"})
		},
		"a registration whose start returns an error fails despite the waiver": func(t *testing.T) {
			start := func(contract.Process) (func() error, error) { return nil, errStart }
			contract.TestRegistration(t, start, contract.Options{Waive: "registers"})
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := inChild(t, subject, "", "-test.short")
			require.Regexp(t, `nothing was tested: the component never starts.*no such file`, r)
			require.Contains(t, r, "--- FAIL")
			require.Empty(t, r.promises("kept"), r)
		})
	}
}

func TestWaiveAcceptsCacheWithoutWatch(t *testing.T) {
	r := inChild(t, func(t *testing.T) {
		contract.TestCache(t, entry, func(p contract.Process) (func() []string, func() error, error) {
			list, err := p.Client.Get(p.Context, "/services/", clientv3.WithPrefix())
			return func() []string { return []string{fmt.Sprint(list.Kvs)} }, nil, err
		}, contract.Options{Waive: "follows"})
	}, "^(stops|deletes)$", "-test.short")
	require.Contains(t, r.promises("blocked"), "deletes<follows", r)
	require.NotContains(t, r, "FAIL")
}
