package scenarios

import (
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

// requests returns the scenario whose faults hit single requests.
func requests() []harness.Scenario {
	return []harness.Scenario{{
		Name: "request-faults",
		Summary: "One request at a time goes wrong, in a trial of its own: it is refused, its response is lost, or it times out; " +
			"a watch ends; a key changes between a read and a watch.",
		Incident: "MinIO runs on without its access policies after one refused put",
		Clusters: clustersOf(1, "alpha", "beta"),
		Body:     failedWrites,
		Trials: func(text string) (harness.Scenario, error) {
			s, err := schedule.Parse(text)
			return s.Scenario("trial"), err
		},
	}}
}
