package lanes_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/fakes/flawed"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/report/lanes"
	"github.com/stormwatch/stormwatch/harness/internal/report/lanes/sample"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestLockOwnersGetSeparateRows(t *testing.T) {
	picture := render(t, sample.TwoOwners(), lanes.Options{})
	requireWellFormed(t, picture)
	require.Regexp(t, `<rect class="claim" x="1000" y="\d+" width="15000"`, picture)
	require.Regexp(t, `<rect class="claim" x="12500" y="\d+" width="37500"`, picture)
	require.Regexp(t, `<rect class="standing" x="1050" y="\d+" width="10950"`, picture, "the first manager's key, below its claim")
	require.Contains(t, tips(picture), "manager 1 claims to own lock backup (lease a1)")
	require.Contains(t, tips(picture), "lock backup is claimed without its key for 4s")
	require.Equal(t, 2, strings.Count(picture, `data-tip="lock backup is claimed by two for 3.5s"`), "on the row of each")
	require.Contains(t, tips(picture), "the key /locks/backup/c3 exists in the cluster", "no client claims with it, but it waits")
	require.Contains(t, picture, `data-long="owned by manager 1"`)
	require.Contains(t, picture, `data-long="claimed without its key, claimed by two"`)
}

// When a lease is revoked, its owner keeps claiming the lock until it notices the loss. The checks allow that delay, so the picture must
// not mark the claim as wrong.
func TestExcusedOwnerIsNotMarked(t *testing.T) {
	testutil.SkipIfShort(t)
	s, err := schedule.Parse("cluster alpha 1\n8s LoseLease(alpha)\nuntil 40s")
	require.NoError(t, err)
	r := report.NewRun(harness.Run(t, virtual.New(t, 1), s.Scenario("lease-revoked"), flawed.CorrectOwner(), harness.Options{}), "")
	require.Equal(t, record.Passed, r.Outcome)
	claim := r.Record.Claims[0]
	i := slices.IndexFunc(r.Record.Holdings, func(h report.Holding) bool { return h.Key == claim.Key })
	require.Greater(t, claim.To, r.Record.Holdings[i].To+1000, "it learns of it later")
	require.NotContains(t, render(t, r, lanes.Options{}), `class="wrongly"`)
	require.Contains(t, lanes.Sentence(r), "All is well: ")
	require.NotContains(t, strings.Join(lanes.Words(r), "\n"), "without its key")
	_, to, _ := lanes.Focus(r)
	require.Greater(t, to, claim.To, "the picture shows that it gives up")
}

func TestVacantLockIsMarkedOnAllRows(t *testing.T) {
	r := sample.TwoOwners()
	r.Record.Periods = []report.ViolationPeriod{{
		Cluster: "alpha", Lock: "lock backup", What: "without an owner", From: sample.RivalCloses, To: sample.End,
	}}
	picture := render(t, r, lanes.Options{})
	require.Equal(t, 2, strings.Count(picture, `data-tip="lock backup is without an owner for 10s"`))
	require.Equal(t, 2, strings.Count(picture, `data-long="without an owner"`))
}

func TestManagerFaultIsDrawnOnProcessLane(t *testing.T) {
	r := sample.TwoOwners()
	r.Record.Faults = append(r.Record.Faults, report.Fault{Text: "Pause(2)", Word: "paused", Manager: 2, From: 3000, To: 9000})
	picture := render(t, r, lanes.Options{})
	require.Equal(t, 1, strings.Count(picture, `data-tip="Pause(2): the manager is paused"`))
	require.Contains(t, picture, ">process</text>")
}

func TestLegendOmitsUnusedClaimKeys(t *testing.T) {
	with, without := lanes.Legend(sample.TwoOwners()), lanes.Legend(sample.HungLeader())
	require.Len(t, with, len(without)+3)
	require.Contains(t, render(t, sample.TwoOwners(), lanes.Options{Standalone: true}), ">claimed wrongly</text>")
	require.NotContains(t, render(t, sample.HungLeader(), lanes.Options{Standalone: true}), ">claimed wrongly</text>")
}

func TestOwnKeysLaneShowsPresence(t *testing.T) {
	picture := render(t, sample.TwoOwners(), lanes.Options{})
	require.Regexp(t, `<rect class="keys missing" x="1000" y="\d+" width="1000" height="14" data-tip="the `+
		`manager&#39;s own keys: missing: /own/1"`, picture)
	require.Regexp(t, `<rect class="keys stand" x="2000" y="\d+" width="48000"`, picture)
	require.Regexp(t, `<rect class="keys foreign" x="50000" y="\d+" width="10000" height="14" data-tip="other `+
		`clients&#39; keys are gone: /neighbour"`, picture)
	require.Regexp(t, `<rect class="keys stand" x="1500" y="\d+" width="48500"`, picture, "those of manager 2, until it closed")
	require.Equal(t, 2, strings.Count(picture, ">own keys</text>"), "in beta the manager keeps none")
}

func TestSecondManagerGetsOwnLanes(t *testing.T) {
	picture := render(t, sample.TwoOwners(), lanes.Options{})
	for _, name := range []string{">manager 1</text>", ">manager 2</text>"} {
		require.Equal(t, 2, strings.Count(picture, name), "in each cluster")
	}
	require.NotContains(t, render(t, sample.HungLeader(), lanes.Options{}), ">manager 1</text>")
	require.Regexp(t, `<rect class="watch" x="1500" y="\d+" width="48500" height="16" data-tip="watch of /jobs/ on m2"`, picture)
	require.Contains(t, tips(picture), "manager 2 has a watch on m2")
	require.Regexp(t, `<rect class="says out-of-date" x="1500" y="\d+" width="48500"`, picture, "it says nothing after its Close")
	require.Contains(t, picture, `data-cluster="alpha, manager 2"`)
	require.Contains(t, picture, ">✗ freshness 30.15s</text>")
	require.Regexp(t, `<path class="over" d="M30150 `, picture)
	require.Equal(t, 1, strings.Count(picture, `id="lanes-committed-0"`), "the committed updates are drawn once")
	require.Equal(t, 1, strings.Count(picture, `<use class="committed" href="#lanes-committed-0"`), "and shown again for manager 2")
}

func TestViolationIsMarkedOnManagerLanes(t *testing.T) {
	picture := render(t, sample.TwoOwners(), lanes.Options{})
	first := position(t, picture, `<path class="mark violation" d="M12000 (\d+)V`)
	further := position(t, picture, `<path class="mark violation" d="M30150 (\d+)V`)
	watch := position(t, picture, `<rect class="watch" x="1500" y="(\d+)"`)
	require.Less(t, first, further)
	require.Less(t, further, watch)
	require.Less(t, position(t, picture, `<rect class="watch" x="1000" y="(\d+)"`), further, "below the lanes of manager 1")
}

func TestFaultMarksOnlyTargetManagerWatches(t *testing.T) {
	picture := render(t, sample.TwoOwners(), lanes.Options{})
	require.Contains(t, tips(picture), "BlackholeManager(alpha, 1): m2 is unreachable for manager 1")
	require.Equal(t, 1, strings.Count(picture, `data-tip="the watch is on a member that is unreachable for manager 1"`))
}

func TestWordsDescribeLockOwners(t *testing.T) {
	words := lanes.Words(sample.TwoOwners())
	require.Contains(t, words,
		"alpha, lock backup: owned by manager 1 from 1.00s to 16.00s; the key /locks/backup/a1 existed from 1.05s to 12.00s; "+
			"owned by manager 2 from 12.50s to 50.00s; the key /locks/backup/b2 existed from 1.50s to 50.00s; the key "+
			"/locks/backup/c3 existed from 20.00s to 60.00s; "+
			"claimed without its key from 12.00s to 16.00s; claimed by two from 12.50s to 16.00s.")
	require.Contains(t, words, "alpha, manager 2, watch of /jobs/: on m2 from 1.50s to 50.00s.")
	require.Contains(t, words, "alpha, manager 2, own keys: present from 1.50s to 50.00s.")
	require.Contains(t, words, "alpha, manager 2: the view was at most 5s old, staler than allowed from 30.15s to 35.00s.")
}
