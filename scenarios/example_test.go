package scenarios_test

import (
	"slices"
	"testing"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/scenarios"
)

// This tests a program with the default scenarios, one after the other. docs/any-program.md shows it.
func ExampleForPrograms() {
	var t *testing.T // the argument of your test
	testShop(t)
}

func testShop(t *testing.T) {
	shop := harness.Exec{
		Command:   "./shop --etcd {alpha}",
		Workloads: []*harness.Workload{harness.Keys(map[string]string{"/shop/limit": "17"})},
	}
	for _, s := range scenarios.All() {
		if slices.Contains(scenarios.ForPrograms(), s.Name) {
			t.Run(s.Name, func(t *testing.T) { harness.Run(t, embedded.Engine{}, s, shop.Candidate(), harness.Options{}) })
		}
	}
}
