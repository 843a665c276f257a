package contract_test

import (
	"context"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/etcdtest/contract"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func (r report) stories() int { return strings.Count(string(r), "again: ") }

func (r report) hasFailed() bool { return strings.Contains(string(r), "FAIL") }

func TestOneFlawHasOneStory(t *testing.T) {
	r := inChild(t, func(t *testing.T) {
		contract.TestRegistration(t, flaw("lost-lease").registration, contract.Options{Chaos: etcdtest.Options{Runs: 10}})
	}, "^(lost-lease|long-outage|recovers)$")
	require.Equal(t, []string{"lost-lease"}, r.promises("broken"), r)
	require.Equal(t, []string{"long-outage<lost-lease", "recovers<lost-lease"}, r.promises("blocked"), r)
	require.Equal(t, 1, r.stories())
}

func TestWaiverHidesNoOtherFlaw(t *testing.T) {
	for _, c := range []struct {
		kind, waive string
		flaw        flaw
	}{
		{"election", "steps-down", "lost-lease"},
		{"election", "takeover", "lost-lease"},
		{"lock", "stops", "handover"},
		{"registration", "registers", "neighbours"},
	} {
		t.Run(c.waive, func(t *testing.T) {
			subject := func(t *testing.T) { kinds[c.kind](c.flaw, t, contract.Options{Waive: c.waive}) }
			r := inChild(t, subject, "^"+string(c.flaw)+"$", "-test.short")
			require.Equal(t, []string{string(c.flaw)}, r.promises("broken"), r)
		})
	}
}

func TestWaiverCoversItsOwnFlaw(t *testing.T) {
	testutil.Long(t)
	for waive, c := range map[string]struct{ kind, other string }{
		"lost-lease": {"registration", "long-outage"},
		"start":      {"cache", "stops"},
		"bursts":     {"cache", "start"},
	} {
		t.Run(waive, func(t *testing.T) {
			subject := func(t *testing.T) { kinds[c.kind](flaw(waive), t, contract.Options{Waive: waive}) }
			r := inChild(t, subject, "^"+c.other+"$")
			require.Contains(t, r.promises("blocked"), c.other+"<"+waive, r)
			require.NotContains(t, r, "FAIL")
		})
	}
}

func TestFloodInAnyRunBreaksNoFlood(t *testing.T) {
	testutil.Long(t)
	r := inChild(t, func(t *testing.T) {
		contract.TestRegistration(t, func(p contract.Process) (stop func() error, err error) {
			for taken := true; taken; {
				own, err := p.Client.Get(p.Context, "/services/"+p.Addr)
				taken = err == nil && own.Count > 0
			}
			return flawless.registration(p)
		})
	}, "^predecessor$")
	require.Equal(t, []string{"no-flood"}, r.promises("broken"), r)
	require.Contains(t, r, "1 run passed, 0 with a fault; not counting failures of no-flood")
}

func TestFailureDuringSetupBreaksRecovers(t *testing.T) {
	r := inChild(t, func(t *testing.T) {
		contract.TestCache(t, entry, func(p contract.Process) (func() []string, func() error, error) {
			if _, err := p.Client.Get(p.Context, "/version"); err != nil {
				return new(contract.View).Values, nil, nil // After a failed read, this cache stays empty forever.
			}
			return flawless.cache(p)
		}, contract.Options{Chaos: etcdtest.Options{Runs: 3}})
	}, "^(stops|steady)$")
	require.Equal(t, []string{"recovers"}, r.promises("broken"), r)
	require.Equal(t, []string{"stops<recovers", "steady<recovers"}, r.promises("blocked"), r)
	require.Equal(t, 1, r.stories())
}

func TestDeadMemberDoesNotBreakStart(t *testing.T) {
	r := inChild(t, func(t *testing.T) {
		contract.TestCache(t, entry, func(p contract.Process) (values func() []string, stop func() error, err error) {
			p.Config.Endpoints = p.Endpoints[:1]
			if p.Client, err = clientv3.New(p.Config); err != nil {
				return nil, nil, err
			}
			return flawless.cache(p)
		}, contract.Options{Chaos: etcdtest.Options{Members: 3}})
	}, "^recovers$/^leader-dies@Put:key2#2$")
	require.Contains(t, r, "it is not ready")
	require.Equal(t, []string{"recovers"}, r.promises("broken"), r)
}

func TestCommandRepeatsOnlyItsRun(t *testing.T) {
	const variable = "STORMWATCH_TEST_FLAW"
	red := inChild(t, func(t *testing.T) {
		contract.TestRegistration(t, func(p contract.Process) (func() error, error) {
			state := os.Getenv(variable)
			if state == "removed" {
				return flaw("lost-lease").registration(p)
			}
			if _, err := p.Client.Get(p.Context, "/version"); err != nil && state != "fixed" {
				return nil, nil // After a failed read, this component never registers.
			}
			return flaw("lost-lease").registration(p)
		})
	}, "^recovers$", "-test.failfast", quiet)
	command := regexp.MustCompile(`again: .*\$/(\^recovers\$/.*)' -count=1 -v\n`).FindStringSubmatch(string(red))
	require.NotNil(t, command, red)

	for state, row := range map[string]string{
		"fixed":   `kept +recovers .*only in the run`,
		"removed": `not tested +recovers +a fault of this run does not hit`,
	} {
		r := runChild(t, []string{variable + "=" + state}, command[1])
		require.Regexp(t, row, r)
		require.False(t, r.hasFailed(), r)
	}
}

func TestTwoHoldersLeaveOtherPromisesTested(t *testing.T) {
	r := inChild(t, func(t *testing.T) { contract.TestLock(t, flaw("one-holder").lock) }, "^(one-holder|lost-lease)$")
	require.Equal(t, []string{"one-holder"}, r.promises("broken"), r)
	require.Equal(t, []string{"exclusive<one-holder"}, r.promises("blocked"), r)
	require.Equal(t, []string{"lost-lease"}, r.promises("kept"), r)
	require.Equal(t, 1, r.stories())
}

func TestRowNamesItsWaivedFaults(t *testing.T) {
	r := inChild(t, func(t *testing.T) {
		contract.TestElection(t, flawless.election, contract.Options{Waive: "outage"})
	}, "^lost-lease$")
	require.Regexp(t, `kept +lost-lease .*\(without outage\)`, r)
}

// spinAfter becomes a busy loop once ctx ends, because it keeps receiving from the closed channel of its watch.
func spinAfter(ctx context.Context, client *clientv3.Client) {
	changes := client.Watch(ctx, "/config")
	for {
		<-changes
	}
}

// Detecting the first busy loop takes 30 s. A second busy loop in the same function must be recognized much sooner.
func TestBusyLoopIsReportedOnce(t *testing.T) {
	testutil.Nightly(t)
	r := inChild(t, func(t *testing.T) {
		contract.TestRegistration(t, func(p contract.Process) (stop func() error, err error) {
			go spinAfter(p.Context, p.Client)
			_, err = flawless.registration(p)
			return nil, err
		}, contract.Options{Chaos: etcdtest.Options{Isolate: true, Runs: 2}})
	}, "^(stops|no-leaks|expires)$")
	require.Equal(t, []string{"no-flood"}, r.promises("broken"), r)
	require.Equal(t, []string{"stops<no-flood", "no-leaks<no-flood"}, r.promises("blocked"), r)
	require.Regexp(t, `a busy loop: .*\n +a goroutine runs at blame_test.go:\d+`, r)
	require.Equal(t, 1, r.stories())
	require.Regexp(t, `not tested +expires +a process that has exited still runs a loop`, r)

	require.Less(t, 3*r.duration(t, "no-leaks"), r.duration(t, "stops"))
}

// duration returns how long the subtest of a broken promise took, according to the output of go test.
func (r report) duration(t *testing.T, promise string) time.Duration {
	_, rest, _ := strings.Cut(string(r), t.Name()+"/"+promise+" (")
	text, _, _ := strings.Cut(rest, ")")
	took, err := time.ParseDuration(text)
	require.NoError(t, err)
	return took
}
