package scenarios_test

import (
	"testing"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/scenarios"
)

// This example tests a program with the default scenarios, one after the other. The doc comment of harness.Exec shows the same code.
func ExampleForPrograms() {
	var t *testing.T // the argument of your test
	testShop(t)
}

func testShop(t *testing.T) {
	shop := harness.Exec{
		Command:   "./shop --etcd {alpha}",
		Workloads: []*harness.Workload{harness.Keys(map[string]string{"/shop/limit": "17"})},
	}
	scenarios.Test(t, shop.Candidate(), scenarios.Options{Engine: embedded.Engine{}, Scenarios: scenarios.ForPrograms()})
}
