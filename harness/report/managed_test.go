package report

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
)

// twoManagers returns the result of a run in which two managers compete for a lock. A fault cuts the second manager off from the member m1.
func twoManagers() *harness.Result {
	r := testResult()
	at := func(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
	lock := record.Subject{Kind: "lock", Name: "backup"}
	first := r.Record
	first.Manager, first.LockPrefixes = 1, []string{"/locks/backup/", "/locks/idle/"}
	second, cut := *first, record.ScopeOf("alpha", record.Unreachable, "m1")
	cut.Manager = 2
	first.Faults = []record.Fault{{
		Name: "BlackholeManager", Text: "BlackholeManager(alpha, 2)", Word: "unreachable", Scope: cut,
		From: at(3), To: at(6),
	}}
	first.Owned = []record.Ownership{
		{Cluster: "alpha", Lock: lock, Key: "/locks/backup/a", Lease: 0xa1, From: at(1), To: at(4), Until: at(3.5)},
		{Cluster: "alpha", Lock: lock, Key: "/locks/backup/c", Lease: 0xc3, From: at(6), To: -1, Until: -1},
	}
	first.Holdings = []record.Holding{
		{Cluster: "alpha", Key: "/locks/backup/a", Lease: 0xa1, From: at(1), To: at(5), Member: "m1"},
		{Cluster: "alpha", Key: "/locks/idle/b", Lease: 0xb2, From: at(2), To: -1},
	}
	first.ManagerClose, first.ManagerClosed = -1, -1
	first.Keys = []record.Keys{{At: at(1), Cluster: "alpha", Own: 2, Missing: []string{"/own/1"}}, {At: at(2), Cluster: "alpha", Own: 2}}
	second.Manager = 2
	second.Watches = second.Watches[:1]
	first.Others = []*record.Record{&second}
	r.Verdicts = append(r.Verdicts, record.Verdict{Check: "leaks", Outcome: record.Failed, Manager: 2, At: at(9.5)}, record.Verdict{
		Check: "one owner", Outcome: record.Failed, At: at(3), Violations: []record.Violation{
			{Cluster: "alpha", Lock: "lock backup", Managers: []int{1, 2}, From: at(3), To: at(3.5), What: "by two"},
			{Cluster: "alpha", Lock: "lock idle", From: at(2), To: at(10), What: "without an owner"},
		},
	})
	return r
}

func TestNewRunSeparatesManagers(t *testing.T) {
	rec := NewRun(twoManagers(), "").Record
	require.Len(t, rec.Watches, 2)
	require.Len(t, rec.Others, 1)
	require.Equal(t, 2, rec.Others[0].Number)
	require.Len(t, rec.Others[0].Watches, 1)
	require.Len(t, rec.Others[0].Staleness, 1)
	require.Equal(t, []Violation{{3000, "", "one owner", false}, {4200, "alpha", "freshness", false}}, rec.Violations)
	require.Equal(t, []Violation{{9500, "", "leaks", false}}, rec.Others[0].Violations, "the verdict is about manager 2")
}

func TestWrongPeriodsAreSortedByTime(t *testing.T) {
	require.Equal(t, []ViolationPeriod{
		{"alpha", nil, "lock idle", "without an owner", 2000, 10000},
		{"alpha", []int{1, 2}, "lock backup", "claimed by two", 3000, 3500},
		{"alpha", []int{1}, "", "", 4200, 5000},
	}, NewRun(twoManagers(), "").Record.Periods)
}

func TestStoredFaultNamesTargetManager(t *testing.T) {
	require.Equal(t, []Fault{{
		"BlackholeManager(alpha, 2)", "alpha",
		[]string{"m1"},
		3000, 6000, 2, "T", 11950, 0, "BlackholeManager",
		[]string{"m1"},
		"unreachable", 0, nil,
	}}, NewRun(twoManagers(), "").Record.Faults)
}

func TestNewRunStoresClaimsAndKeys(t *testing.T) {
	rec := NewRun(twoManagers(), "").Record
	require.Equal(t, []Claim{
		{"alpha", "lock backup", "/locks/backup/a", "a1", 1000, 3500}, // the claim expired at 3.5 s, before it was withdrawn
		{"alpha", "lock backup", "/locks/backup/c", "c3", 6000, -1},
	}, rec.Claims)
	require.Equal(t, []Holding{
		{"alpha", "lock backup", "/locks/backup/a", "a1", 1000, 5000, "m1"},
		{"alpha", "/locks/idle/", "/locks/idle/b", "b2", 2000, -1, ""}, // no manager claimed this lock, so its prefix is its name
	}, rec.Holdings)
	require.Equal(t, []Keys{{1000, "alpha", 2, []string{"/own/1"}, nil}, {2000, "alpha", 2, nil, nil}}, rec.Keys)
}

func TestTwoManagerRunRoundTrip(t *testing.T) {
	var b bytes.Buffer
	want := NewRun(twoManagers(), "")
	require.NoError(t, Write(&b, want))
	require.NotContains(t, b.String(), "null")
	got, err := Read(&b)
	require.NoError(t, err)
	require.Equal(t, want.Record, got[0].Record)
}
