// Command stormwatch runs the discovery client through the catalogue and one custom scenario.
package main

import (
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli"
	"github.com/stormwatch/stormwatch/scenarios"
)

func main() { cli.Main(catalogue()) }

func catalogue() cli.Catalogue {
	return cli.Catalogue{
		Candidates: []harness.Candidate{plain()},
		Scenarios:  append(scenarios.All(), hungAndBlackholed()),
	}
}
