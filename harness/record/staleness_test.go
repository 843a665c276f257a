package record

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var (
	first  = Subject{Kind: "checkpoint", Name: "first"}
	second = Subject{Kind: "checkpoint", Name: "second"}
	third  = Subject{Kind: "checkpoint", Name: "third"}
)

const s = time.Second

func commitAt(at time.Duration, subject Subject, value string) Commit {
	return Commit{Begun: at, At: at, Cluster: "alpha", Subject: subject, Value: value, Revision: int64(at / time.Millisecond)}
}

func viewAt(at time.Duration, subject Subject, value string) View {
	return View{At: at, Cluster: "alpha", Changes: []Change{{subject, value}}}
}

// plainPoint holds only the time and the staleness of a Point. Other tests check the remaining fields.
type plainPoint struct{ at, staleness time.Duration }

func plainPoints(points []Point) []plainPoint {
	var all []plainPoint
	for _, p := range points {
		t := plainPoint{p.At, p.Staleness}
		if n := len(all); n == 0 || all[n-1] != t {
			all = append(all, t)
		}
	}
	return all
}

func TestStalenessIsOldestMissingUpdateAge(t *testing.T) {
	for _, test := range []struct {
		name    string
		commits []Commit
		views   []View
		want    []plainPoint
	}{
		{
			name: "staleness stays zero if nothing is committed",
			want: []plainPoint{{2 * s, 0}, {20 * s, 0}},
		},
		{
			name:    "staleness grows from a commit until the view shows it",
			commits: []Commit{commitAt(5*s, first, "1")},
			views:   []View{viewAt(6*s, first, "1")},
			want:    []plainPoint{{2 * s, 0}, {5 * s, 0}, {6 * s, s}, {6 * s, 0}, {20 * s, 0}},
		},
		{
			name:    "staleness stays zero if an update is shown at the instant of its commit",
			commits: []Commit{commitAt(5*s, first, "1")},
			views:   []View{viewAt(5*s, first, "1")},
			want:    []plainPoint{{2 * s, 0}, {5 * s, 0}, {20 * s, 0}},
		},
		{
			name: "staleness ends when the view skips to an update whose writer has no response yet",
			commits: []Commit{
				commitAt(s, first, "1"), {Begun: 4 * s, At: 7 * s, Cluster: "alpha", Subject: first, Value: "2"},
			},
			views: []View{viewAt(5*s, first, "2")},
			want:  []plainPoint{{2 * s, s}, {5 * s, 4 * s}, {5 * s, 0}, {7 * s, 0}, {20 * s, 0}},
		},
		{
			name: "staleness ends when a writer begins to write the value that the view still shows",
			commits: []Commit{
				commitAt(s, first, "1"), commitAt(4*s, first, "2"), {Begun: 6 * s, At: 9 * s, Cluster: "alpha", Subject: first, Value: "1"},
			},
			views: []View{viewAt(3*s, first, "1")},
			want:  []plainPoint{{2 * s, s}, {3 * s, 2 * s}, {3 * s, 0}, {4 * s, 0}, {6 * s, 2 * s}, {6 * s, 0}, {9 * s, 0}, {20 * s, 0}},
		},
		{
			name:    "staleness stays zero if an update is shown before its writer got the response",
			commits: []Commit{commitAt(5*s, first, "1")},
			views:   []View{viewAt(4*s, first, "1")},
			want:    []plainPoint{{2 * s, 0}, {4 * s, 0}, {5 * s, 0}, {20 * s, 0}},
		},
		{
			name:    "showing a later update of an entry also covers the earlier one",
			commits: []Commit{commitAt(5*s, first, "1"), commitAt(6*s, first, "2")},
			views:   []View{viewAt(7*s, first, "2")},
			want:    []plainPoint{{2 * s, 0}, {5 * s, 0}, {6 * s, s}, {7 * s, 2 * s}, {7 * s, 0}, {20 * s, 0}},
		},
		{
			name:    "showing an earlier update of an entry leaves the later one missing",
			commits: []Commit{commitAt(5*s, first, "1"), commitAt(6*s, first, "2")},
			views:   []View{viewAt(7*s, first, "1")},
			want:    []plainPoint{{2 * s, 0}, {5 * s, 0}, {6 * s, s}, {7 * s, 2 * s}, {7 * s, s}, {20 * s, 14 * s}},
		},
		{
			name:    "showing an update of another entry leaves the first one missing",
			commits: []Commit{commitAt(5*s, first, "1"), commitAt(6*s, second, "1")},
			views:   []View{viewAt(7*s, second, "1")},
			want:    []plainPoint{{2 * s, 0}, {5 * s, 0}, {6 * s, s}, {7 * s, 2 * s}, {20 * s, 15 * s}},
		},
		{
			name:    "showing a value that was never committed leaves the update missing",
			commits: []Commit{commitAt(5*s, first, "1")},
			views:   []View{viewAt(7*s, first, "9")},
			want:    []plainPoint{{2 * s, 0}, {5 * s, 0}, {7 * s, 2 * s}, {20 * s, 15 * s}},
		},
		{
			name:    "a value that was committed twice counts as the later commit when it is shown",
			commits: []Commit{commitAt(5*s, first, "1"), commitAt(6*s, first, "2"), commitAt(7*s, first, "1")},
			views:   []View{viewAt(8*s, first, "1")},
			want:    []plainPoint{{2 * s, 0}, {5 * s, 0}, {6 * s, s}, {7 * s, 2 * s}, {8 * s, 3 * s}, {8 * s, 0}, {20 * s, 0}},
		},
		{
			name:    "a deletion that the view lacks counts as a missing update",
			commits: []Commit{commitAt(1*s, first, "1"), commitAt(5*s, first, "")},
			views:   []View{viewAt(3*s, first, "1"), viewAt(8*s, first, "")},
			want:    []plainPoint{{2 * s, s}, {3 * s, 2 * s}, {3 * s, 0}, {5 * s, 0}, {8 * s, 3 * s}, {8 * s, 0}, {20 * s, 0}},
		},
		{
			name:    "staleness ends when an entry that the view never showed is deleted",
			commits: []Commit{commitAt(5*s, first, "1"), commitAt(7*s, first, "")},
			want:    []plainPoint{{2 * s, 0}, {5 * s, 0}, {7 * s, 2 * s}, {7 * s, 0}, {20 * s, 0}},
		},
		{
			name:    "an update from before the tenure ages from the time of its commit",
			commits: []Commit{commitAt(1*s, first, "1"), commitAt(1500*time.Millisecond, second, "1")},
			views:   []View{viewAt(3*s, first, "1")},
			want:    []plainPoint{{2 * s, s}, {3 * s, 2 * s}, {3 * s, 1500 * time.Millisecond}, {20 * s, 18500 * time.Millisecond}},
		},
		{
			name:    "staleness ends if the update is shown at the instant when the manager is closed",
			commits: []Commit{commitAt(19*s, first, "1")},
			views:   []View{viewAt(20*s, first, "1")},
			want:    []plainPoint{{2 * s, 0}, {19 * s, 0}, {20 * s, s}, {20 * s, 0}},
		},
		{
			name:    "commits and views after the manager is closed are ignored",
			commits: []Commit{commitAt(19*s, first, "1"), commitAt(21*s, first, "2")},
			views:   []View{viewAt(22*s, first, "1")},
			want:    []plainPoint{{2 * s, 0}, {19 * s, 0}, {20 * s, s}},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := &Record{
				Run: &Run{
					Commits: test.commits, End: 30 * s,
				},
				Views: test.views, Tenures: []Tenure{{"alpha", 2 * s, -1}}, ManagerClose: 20 * s,
			}
			require.Equal(t, test.want, plainPoints(r.Staleness(r.Tenures[0])))
		})
	}
}

func TestStalenessReportsOldestAndNewest(t *testing.T) {
	r := &Record{
		Run: &Run{
			End: 10 * s,
			// Two commits share an instant and a revision, as in a transaction. Their names must decide which counts as the oldest.
			Commits: []Commit{commitAt(5*s, second, "1"), commitAt(5*s, first, "1"), commitAt(6*s, third, "1")},
		},
		Tenures: []Tenure{{"alpha", 0, -1}}, ManagerClose: -1,
		Views: []View{viewAt(7*s, third, "1")},
	}
	for range 20 { // Repeat, to catch a result that depends on the order of map iteration.
		points := r.Staleness(r.Tenures[0])
		last := points[len(points)-1]
		require.Equal(t, first, last.Oldest.Subject)
		require.Equal(t, 5*s, last.Staleness)
		require.Equal(t, 6*s, last.Newest)
		require.Negative(t, points[0].Newest, "nothing was shown yet")
	}
}

// slowCommit returns a commit whose writer sent the request at begun, and got the response at the time at.
func slowCommit(begun, at time.Duration, subject Subject, value string) Commit {
	c := commitAt(at, subject, value)
	c.Begun = begun
	return c
}

func TestNewestCountsOnlyVisibleUpdates(t *testing.T) {
	for _, test := range []struct {
		name    string
		commits []Commit
		views   []View
		want    time.Duration
	}{
		{"counts an update that is shown after its commit", []Commit{commitAt(5*s, first, "1")}, []View{viewAt(6*s, first, "1")}, 5 * s},
		{
			"counts an update that is shown before its commit was recorded",
			[]Commit{commitAt(5*s, first, "1")},
			[]View{viewAt(4*s, first, "1")},
			5 * s,
		},
		{
			"gives the time at which a slow write began if it is shown after its commit",
			[]Commit{slowCommit(3*s, 5*s, first, "1")},
			[]View{viewAt(6*s, first, "1")},
			3 * s,
		},
		{
			"gives the time at which a slow write began if it is shown while in flight",
			[]Commit{slowCommit(3*s, 5*s, first, "1")},
			[]View{viewAt(4*s, first, "1")},
			3 * s,
		},
		{
			"picks the write that began last and not the one that finished last",
			[]Commit{commitAt(4*s, second, "1"), slowCommit(3*s, 5*s, first, "1")},
			[]View{viewAt(4*s, first, "1"), viewAt(4*s, second, "1")},
			4 * s,
		},
		{"counts nothing if the only update is never shown", []Commit{commitAt(5*s, first, "1")}, nil, -1},
		{
			"counts nothing if the entry is deleted before it is shown",
			[]Commit{commitAt(5*s, first, "1"), commitAt(6*s, first, "")},
			nil, -1,
		},
		{
			"does not count a second commit of the value that the view already shows",
			[]Commit{commitAt(5*s, first, "1"), commitAt(8*s, first, "1")},
			[]View{viewAt(6*s, first, "1")},
			5 * s,
		},
		{
			"does not count updates that change a value and change it back unseen",
			[]Commit{commitAt(5*s, first, "1"), commitAt(7*s, first, "2"), commitAt(8*s, first, "1")},
			[]View{viewAt(6*s, first, "1")},
			5 * s,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := &Record{
				Run: &Run{Commits: test.commits, End: 10 * s}, Views: test.views, Tenures: []Tenure{{"alpha", 0, -1}},
				ManagerClose: -1,
			}
			points := r.Staleness(r.Tenures[0])
			require.Equal(t, test.want, points[len(points)-1].Newest)
		})
	}
}

func TestUntilReturnsEndOfTenure(t *testing.T) {
	for _, test := range []struct {
		name   string
		to     time.Duration
		closed time.Duration
		want   time.Duration
	}{
		{"an open tenure ends with the run", -1, -1, 9 * s},
		{"an open tenure ends when the manager is closed", -1, 7 * s, 7 * s},
		{"a tenure ends when its cluster is removed", 5 * s, -1, 5 * s},
		{"a tenure ends at the removal of its cluster if that precedes Close", 5 * s, 7 * s, 5 * s},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := &Record{Run: &Run{End: 9 * s}, Tenures: []Tenure{{"alpha", s, test.to}}, ManagerClose: test.closed}
			require.Equal(t, test.want, r.Until(r.Tenures[0]))
			points := r.Staleness(r.Tenures[0])
			require.Equal(t, s, points[0].At)
			require.Equal(t, test.want, points[len(points)-1].At)
		})
	}
}

func TestTenureAt(t *testing.T) {
	r := &Record{
		Run:          &Run{End: 10 * s},
		Tenures:      []Tenure{{"alpha", s, 3 * s}, {"beta", 0, -1}, {"alpha", 5 * s, 7 * s}, {"alpha", 7 * s, -1}},
		ManagerClose: 9 * s,
	}
	for at, want := range map[time.Duration]int{
		0: -1, s: 0, 2 * s: 0, 3 * s: 0, 4 * s: -1, 5 * s: 2, 6 * s: 2, 7 * s: 3, 9 * s: 3,
		9*s + 1: -1,
	} {
		t.Run(at.String(), func(t *testing.T) {
			got, ok := r.TenureAt("alpha", at)
			require.Equal(t, want >= 0, ok)
			if ok {
				require.Equal(t, r.Tenures[want], got)
			}
		})
	}
	_, ok := r.TenureAt("gamma", s)
	require.False(t, ok)
}

func TestStalenessIgnoresEarlierTenureViews(t *testing.T) {
	r := &Record{
		Run: &Run{
			End:     10 * s,
			Commits: []Commit{commitAt(2*s, first, "1"), commitAt(5*s, first, "2")},
		},
		Tenures: []Tenure{{"alpha", s, 4 * s}, {"alpha", 6 * s, -1}}, ManagerClose: -1,
		Views: []View{viewAt(3*s, first, "1"), viewAt(8*s, first, "1"), viewAt(9*s, first, "2")},
	}
	require.Equal(t, []plainPoint{{s, 0}, {2 * s, 0}, {3 * s, s}, {3 * s, 0}, {4 * s, 0}}, plainPoints(r.Staleness(r.Tenures[0])))
	require.Equal(t, []plainPoint{{6 * s, 4 * s}, {8 * s, 6 * s}, {8 * s, 3 * s}, {9 * s, 4 * s}, {9 * s, 0}, {10 * s, 0}},
		plainPoints(r.Staleness(r.Tenures[1])))
}

func TestMaxStalenessExcludesStartup(t *testing.T) {
	r := &Record{
		Run: &Run{
			End:     40 * s,
			Commits: []Commit{commitAt(3*s, first, "1"), commitAt(12*s, first, "2"), commitAt(30*s, first, "3")},
		},
		Tenures: []Tenure{{"alpha", 2 * s, 17 * s}, {"alpha", 18 * s, -1}}, ManagerClose: -1,
		Views: []View{viewAt(10*s, first, "1"), viewAt(15*s, first, "2"), viewAt(29*s, first, "2"), viewAt(32*s, first, "3")},
	}
	require.Equal(t, 7*s, r.MaxStaleness(), "complete from the begin on, since nothing had been committed")
	r.Commits[0] = commitAt(s, first, "1")
	require.Equal(t, 3*s, r.MaxStaleness(), "the 9s and the 17s before are the starts'")
}
