package scenarios

import "github.com/stormwatch/stormwatch/harness"

// size returns the scenario with many keys under each prefix. It is not among the defaults for programs, because a correct program may
// reject the copied keys.
func size() []harness.Scenario {
	return []harness.Scenario{{
		Name:          "large-prefixes",
		Summary:       "Each prefix that the program reads has 300 keys, copied from those that it was given.",
		Incident:      "risingwavelabs/risingwave #2094: a transaction grew beyond etcd's 128 operations",
		Programs:      true,
		KeysPerPrefix: 300,
		Clusters:      clustersOf(1, "alpha", "beta"),
		Body:          largePrefixes,
	}}
}

func largePrefixes(w *harness.World) {
	w.StartManager()
	// Wait long enough for a request that etcd refuses as too large to be retried, and refused again.
	w.Sleep(waitBounds(w).FailoverBound(1))
}
