package scenarios

import "github.com/stormwatch/stormwatch/harness"

// size returns the scenario about the amount of data. It is no default, since a program may rightly reject a copy of a key.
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
	w.Sleep(waitBounds(w).Regain(1)) // a refused request has to repeat
}
