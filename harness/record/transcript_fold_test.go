package record

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
)

// rotatingRecord returns a record of 300 s, in which the client opens a watch twice a second, on each member in turn.
func rotatingRecord() *Record {
	r := Empty()
	r.Timing = bound.Production()
	r.ManagerStart = 0
	r.End = 300 * s
	r.Tenures = []Tenure{{Cluster: "alpha", To: -1}}
	for i := range 600 {
		at := time.Duration(i) * s / 2
		r.Watches = append(r.Watches, Watch{Cluster: "alpha", Member: fmt.Sprint("m", i%3+1), Key: "/k", Opened: at, Closed: at + s/2})
	}
	return r
}

// plainLines returns the lines of the default transcript, with each run of spaces reduced to one.
func plainLines(r *Record) (all []string) {
	for _, e := range r.Events(TranscriptOptions{}) {
		all = append(all, strings.Join(strings.Fields(fmt.Sprint(Stamp(e.At), " ", e.Member, " ", e.Text)), " "))
	}
	return all
}

func TestCycleOverMembersIsFolded(t *testing.T) {
	r := rotatingRecord()

	shown := plainLines(r)
	require.Len(t, shown, 14, "the start, the first and the last of six lines, and the end")
	require.Contains(t, shown, "0.500s m2 watch opened on /k")
	require.Contains(t, shown, "299.000s m2 watch opened on /k (the last of 200 since 0.500s)")

	require.Len(t, r.Events(TranscriptOptions{Updates: true}), 1202)
}

func TestFoldingKeepsTheWatchAtAFault(t *testing.T) {
	r := rotatingRecord()
	r.Faults = []Fault{newFault(seconds(100.2), -1)}

	shown := plainLines(r)
	require.Contains(t, strings.Join(shown, "\n"), "100.000s m3 watch opened on /k (the last of 67 since 1.000s)\n100.200s Fault() begins")
	require.Contains(t, shown, "100.500s m3 watch closed on /k")
}

func TestFoldingKeepsAPause(t *testing.T) {
	r := rotatingRecord()
	r.Watches = append(r.Watches[:200], r.Watches[260:]...)

	shown := plainLines(r)
	require.Contains(t, shown, "100.000s m2 watch closed on /k (the last of 67 since 1.000s)")
	require.Contains(t, shown, "130.000s m3 watch opened on /k")
}

func TestOnlySimilarStallsAreFolded(t *testing.T) {
	r := rotatingRecord()
	r.Watches = nil
	for i, delay := range []time.Duration{0, 3 * s, 3 * s, 3 * s, 3 * s, 3 * s, 9 * s, 0} {
		at := time.Duration(i) * 10 * s
		change := Change{Subject: first, Value: fmt.Sprint(i)}
		r.Commits = append(r.Commits, Commit{Begun: at, At: at, Cluster: "alpha", Subject: first, Value: change.Value})
		r.Views = append(r.Views, View{At: at + delay, Cluster: "alpha", Changes: []Change{change}})
	}
	r.Commits = append(r.Commits, Commit{Begun: 80 * s, At: 80 * s, Cluster: "alpha", Subject: first, Value: "never shown"})

	require.Equal(t, []string{
		"0.000s manager started",
		"12.000s view stalled",
		"13.000s view caught up after it was 3.000s old",
		"22.000s view stalled",
		"23.000s view caught up after it was 3.000s old",
		"52.000s view stalled (the last of 4 since 22.000s)",
		"53.000s view caught up after it was 3.000s old (the last of 4 since 23.000s)",
		"62.000s view stalled",
		"69.000s view caught up after it was 9.000s old",
		"82.000s view stalled",
		"300.000s end",
	}, plainLines(r))
}

func TestRestartedClientDoesNotInheritTheAgeOfOldUpdates(t *testing.T) {
	afterRestart := func(shown time.Duration) string {
		r := rotatingRecord()
		r.Watches = nil
		r.Tenures = []Tenure{{Cluster: "alpha", To: 100 * s}, {Cluster: "alpha", From: 101 * s, To: -1}}
		r.Commits = []Commit{{Begun: s, At: s, Cluster: "alpha", Subject: first, Value: "1"}}
		changes := []Change{{Subject: first, Value: "1"}}
		r.Views = []View{{At: s, Cluster: "alpha", Changes: changes}, {At: shown, Cluster: "alpha", Changes: changes}}
		return strings.Join(plainLines(r), "\n")
	}

	require.NotContains(t, afterRestart(102*s), "view")
	require.Contains(t, afterRestart(200*s), "101.000s view stalled\n200.000s view caught up\n")
}
