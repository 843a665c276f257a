// Command wild runs popular libraries through Stormwatch's catalogue, unmodified and with their default or documented settings. The
// findings are in README.md. It is a separate module, so that other users need not download these libraries.
package main

import (
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli"
	"github.com/stormwatch/stormwatch/scenarios"
)

func main() { cli.Main(catalogue()) }

// catalogue returns the libraries, plus the reference manager for comparison.
func catalogue() cli.Catalogue {
	return cli.Catalogue{
		Candidates: append(libraries(), scenarios.Reference()),
		Scenarios:  append(catalogueScenarios(), extraScenarios()...),
	}
}

// catalogueScenarios returns the standard scenarios that these libraries run through, which cover leader, member and watch faults. The
// other scenarios are left out, because each would add half a minute to this module's tests.
func catalogueScenarios() []harness.Scenario {
	names := []string{
		"leader-moved", "leader-killed", "leader-isolated", "hung-leader-disk", "slow-leader-disk",
		"member-frozen", "client-blackholed", "progress-dropped", "progress-answered-events-withheld",
		"owner-blackholed", "owner-frozen", // skipped for a library that owns nothing
	}
	return slices.DeleteFunc(scenarios.All(), func(s harness.Scenario) bool { return !slices.Contains(names, s.Name) })
}

func libraries() []harness.Candidate {
	all := []harness.Candidate{
		namingEndpoints(), namingResolver(), mirrorSyncer(), electionObserve(), concurrencyOwners(), leasingKV(),
		vitess(), goZero(), apiserver(),
	}
	for i := range all {
		all[i].Client = func(*clientv3.Config) {} // the track record is about the default settings
	}
	return all
}
