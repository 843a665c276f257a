package main

import (
	"fmt"
	"maps"
	"slices"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge/check"
	"github.com/stormwatch/stormwatch/harness/record"
)

// agreement counts runs by how the verdict on their views compares with the verdict on what etcd delivered to the manager.
type agreement map[string]int

const onlyDelivery = "stale only by what it was told"

func (a agreement) add(r *harness.Result) {
	stale := func(of *record.Record) bool {
		return len(evidence(check.JudgeBy(of, check.Freshness{}, check.Isolation{}), record.Failed)) > 0
	}
	arrival := r.Record.Arrivals(r.Record.Clusters[0].Name)
	switch view, delivered := stale(r.Record), stale(r.Record.AsDelivered()); {
	case r.Outcome == record.NotJudged:
		a["not judged"]++
	case r.Record.Viewless || len(r.Record.Kinds) == 0:
		a["shows no facts"]++
	case delivered && !view:
		a[onlyDelivery]++
		fmt.Printf("%s, %s, seed %d: %s\n", r.Scenario, r.Manager, r.Seed, onlyDelivery)
	case !slices.ContainsFunc(r.Record.Commits, func(c record.Commit) bool { _, followed := arrival(c); return followed }):
		a["was not seen to follow keys"]++
	case delivered:
		a["stale by both"]++
	case view:
		a["stale only by its view"]++
	default:
		a["fresh by both"]++
	}
}

// print prints the counts and returns the exit status. The status is 1 if any run was stale according to the deliveries although its view
// was fresh.
func (a agreement) print() int {
	for _, what := range slices.Sorted(maps.Keys(a)) {
		fmt.Printf("%6d %s\n", a[what], what)
	}
	return min(1, a[onlyDelivery])
}
