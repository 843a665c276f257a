package batch

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/internal/suggest"
)

// PullRequest is the name that selects all scenarios with [harness.Scenario.PullRequest] set, unless a scenario itself has this name.
const PullRequest = "pull-request"

// Select returns the scenarios of the catalogue that have the wanted names, in the order of those names and without duplicates.
func Select(catalogue []harness.Scenario, wanted []string) (found []harness.Scenario, err error) {
	var known []string
	byName := map[string][]harness.Scenario{}
	for _, s := range catalogue {
		known = append(known, s.Name)
		byName[s.Name] = []harness.Scenario{s}
	}
	members := slices.DeleteFunc(slices.Clone(catalogue), func(s harness.Scenario) bool { return !s.PullRequest })
	if byName[PullRequest] == nil && len(members) > 0 {
		known = append(known, PullRequest)
		byName[PullRequest] = members
	}

	for _, name := range wanted {
		if byName[name] == nil {
			return nil, suggest.Unknown("scenario", name, known)
		}
		for _, s := range byName[name] {
			if !slices.ContainsFunc(found, func(earlier harness.Scenario) bool { return earlier.Name == s.Name }) {
				found = append(found, s)
			}
		}
	}
	return found, nil
}
