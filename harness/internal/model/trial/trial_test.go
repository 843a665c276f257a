package trial

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/request"
)

var (
	key, renewal = Item{Fact: Keys, Name: "/lock"}, Item{Fact: RenewedKeys, Name: "/lock"}
	write        = Item{Fact: Writes, Name: "Put of /beat"}
	allWatches   = Item{Fact: AllWatches}
)

func TestLearnRequiresOnlyWhatLasted(t *testing.T) {
	held := State{key: 1, renewal: 1, write: 1}
	require.Equal(t, held, Learn([]State{{key: 1}, held, held, held}, held).Least)
	require.Equal(t, State{write: 1}, Learn([]State{held, {write: 1}, held, held}, held).Least, "the lock of a job comes and goes")
	require.NotContains(t, Learn([]State{held, held, held, held}, State{}).Least, write, "it wrote only in the first half")
}

func TestLearnSetsNoLimitOnARisingCount(t *testing.T) {
	watches := func(counts ...int) (states []State) {
		for _, n := range counts {
			states = append(states, State{allWatches: n})
		}
		return states
	}
	require.Equal(t, State{allWatches: 3}, Learn(watches(2, 3, 2, 2), nil).Most)
	require.Empty(t, Learn(watches(2, 3, 4, 5), nil).Most)
}

func TestCommonKeepsTheLaxerDemand(t *testing.T) {
	a := Baseline{Least: State{key: 2, write: 1}, Most: State{allWatches: 2, {Fact: Leaders}: 1}}
	b := Baseline{Least: State{key: 1}, Most: State{allWatches: 3}}
	require.Equal(t, b, Common(a, b))
}

func TestUnsteadyViews(t *testing.T) {
	view := func(cluster string) Item { return Item{Fact: Views, Cluster: cluster} }
	a := Baseline{Least: State{view("alpha"): 1, view("gamma"): 1, key: 1}}
	b := Baseline{Least: State{view("alpha"): 1, view("beta"): 1, write: 1}}
	require.Equal(t, []Item{view("beta"), view("gamma")}, UnsteadyViews(a, b))
	require.Empty(t, UnsteadyViews(a, a))
}

func TestPlanGivesEachFaultItsTurn(t *testing.T) {
	var sites []Site
	for i := range 60 {
		read := request.Kind{Method: "Range", Key: fmt.Sprint("/", i)}
		sites = append(sites, Site{Cluster: "alpha", Manager: 1, Kind: read, Startup: true})
	}
	sites = append(sites,
		Site{Cluster: "alpha", Manager: 1, Kind: request.Kind{Method: "CompareAndPut", Key: "/lock"}},
		Site{Cluster: "alpha", Manager: 1, Kind: request.Kind{Method: "Watch", Key: "/a/*"}})
	var first []string
	for _, trial := range Plan(sites, Baseline{Most: State{{Fact: Leaders}: 1}}, true)[:7] {
		first = append(first, trial.Fault)
	}
	require.Equal(t, []string{
		"EndWatch(alpha, 1, Watch:/a/*)", "RefuseConnections(alpha, 1)", "LoseResponse(alpha, 1, CompareAndPut:/lock)",
		"RefuseRequest(alpha, 1, CompareAndPut:/lock)", "HoldWrite(alpha, 1, CompareAndPut:/lock)", "StallRead(alpha, 1, Range:/0)",
		"CompactWatch(alpha, 1, Watch:/a/*)",
	}, first)
}

func TestGapThatClosedEarlyIsNotALastGap(t *testing.T) {
	r := Record{Limit: 10 * time.Second, Samples: []Sample{{0, State{allWatches: 1}}, {4 * time.Second, State{key: 1, allWatches: 2}}}}
	r.Baseline = Baseline{Least: State{key: 1}, Most: State{allWatches: 1}}
	require.Equal(t, []Gap{{Item: allWatches, Has: 2, Limit: 1}}, r.LastGaps())
}
