package cli

import (
	"cmp"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

// Estimates of the most etcd members in one run of soak and of bench. They are used to compute how many runs fit into memory.
const (
	soakMembers  = 6
	benchMembers = 3
)

// fitWorkers returns a number of parallel runs at which the data of --keys fits into memory on every engine. members is the number of etcd
// members per run, and given is the value of --workers. Zero means the engine's default.
func (c Catalogue) fitWorkers(engines []runner.Engine, members, given int) (int, error) {
	workers := given
	for _, e := range engines {
		n, err := c.keys.Workers(e, members, given)
		if err != nil {
			return 0, err
		}
		if n > 0 {
			workers = min(n, cmp.Or(workers, n))
		}
	}
	return workers, nil
}

// mostMembers returns the largest number of etcd members that any of the tasks needs.
func (c Catalogue) mostMembers(tasks []run) (most int) {
	for _, t := range tasks {
		members := 0
		for _, cluster := range c.scenarioOf(t.Scenario).Clusters {
			members += cluster.Members
		}
		most = max(most, members)
	}
	return most
}

// scenarioOf returns the scenario for a name or a schedule that has been validated.
func (c Catalogue) scenarioOf(ref runner.ScenarioRef) harness.Scenario {
	if ref.Schedule != "" {
		parsed, _ := schedule.Parse(ref.Schedule)
		return parsed.Scenario(ref.Name)
	}

	scenario, _ := c.scenario(ref.Name)
	return scenario
}
