package attend

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/client/subprocess"
	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/record"
)

// A session also judges a window, normally an hour long, while the window is still open. That record must include every program, or a
// failure of the second program would be reported up to an hour late.
func TestOpenWindowIncludesAllPrograms(t *testing.T) {
	var judged *record.Record
	a := New(Options{Timing: bound.Outside(), Judge: func(_ time.Time, r *record.Record, _ bool) { judged = r }})
	a.programs, a.unresponsive = []*subprocess.Program{{}, {}}, make([]bool, 2)
	a.openWindow()
	a.windows[0].judge(false)
	require.Len(t, judged.Others, 1)
}

// If the harness itself is suspended, here for 20 s, it cannot know what the programs showed meanwhile. That period must be unchecked.
func TestHarnessStallIsNotChecked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var judged *record.Record
		a := New(Options{
			Programs: []subprocess.Exec{{}}, Timing: bound.Outside(), Report: func(string) {},
			Judge: func(_ time.Time, r *record.Record, _ bool) { judged = r },
		})
		a.programs, a.unresponsive = []*subprocess.Program{{}}, make([]bool, 1)
		close(a.state.loaded)
		look := func(after time.Duration) {
			<-time.After(after)
			a.ControlRead(disruption.ControlRead{Sent: a.Now(), Answered: a.Now()})
			a.tick()
		}
		look(time.Second) // the first tick opens the window
		w := a.windows[0]
		look(time.Second)
		look(time.Second)
		look(20 * time.Second)
		for range 5 {
			look(time.Second)
		}
		w.judge(false)
		require.Equal(t, record.Unsure{From: 2 * time.Second, To: 22 * time.Second}, judged.Unsure[0], "since it looked last")
		for _, l := range judged.Allowed(judged.Tenures[0]) {
			require.True(t, l.Any, l)
		}
		a.close()
	})
}

// Programs report their views as JSON, which cannot hold invalid UTF-8. A value must therefore match a copy in which U+FFFD replaces the
// invalid bytes.
func TestInvalidUTF8MatchesReplacementCharacters(t *testing.T) {
	a := New(Options{Timing: bound.Outside()})
	written := "\x0a\xe2\x82k8s\xff\xff"
	require.Equal(t, a.recordedValue(written), a.recordedValue("\x0a\uFFFD\uFFFDk8s\uFFFD\uFFFD"), "as Go writes it")
	require.Equal(t, a.recordedValue(written), a.recordedValue("\x0a\uFFFDk8s\uFFFD\uFFFD"), "as Python decodes it")
	require.NotEqual(t, a.recordedValue(written), a.recordedValue("\x0a\uFFFDk9s\uFFFD\uFFFD"))
}

func TestJSONValuesAreComparedAsData(t *testing.T) {
	a := &Session{state: newClusterState()}
	if a.recordedValue(`{"limit": 7}`) != a.recordedValue(`{"limit":7}`) ||
		a.recordedValue(`{"limit": 7}`) == a.recordedValue(`{"limit": 8}`) {
		t.Error("other spaces make another value")
	}
}

// An alert on the age of a stuck view must not resolve when the next window opens.
func TestViewAgeSpansWindows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := New(Options{Cluster: "etcd", ViewPrefixes: []string{"/"}, Programs: []subprocess.Exec{{}}, Timing: bound.Outside()})
		a.programs, a.unresponsive = []*subprocess.Program{{}}, make([]bool, 1)
		a.state.keys = map[string]entry{"/limit": {value: "1"}}
		a.openWindow()
		time.Sleep(time.Hour)
		a.openWindow()
		time.Sleep(time.Second)

		registry := prometheus.NewRegistry()
		registry.MustRegister(a)
		families, err := registry.Gather()
		require.NoError(t, err)
		values := map[string]float64{}
		for _, family := range families {
			values[family.GetName()] = family.GetMetric()[0].GetGauge().GetValue()
		}
		require.EqualValues(t, 3601, values["stormwatch_view_age_seconds"])
	})
}
