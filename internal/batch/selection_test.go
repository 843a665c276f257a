package batch

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
)

var catalogue = []harness.Scenario{{Name: "moved", PullRequest: true}, {Name: "killed"}, {Name: "hung", PullRequest: true}}

func TestListSelectsEachMemberOnce(t *testing.T) {
	withOwn := append([]harness.Scenario{{Name: PullRequest}}, catalogue...)
	for name, test := range map[string]struct {
		catalogue    []harness.Scenario
		wanted, want string
	}{
		"the list pull-request selects the scenarios that are marked for it": {catalogue, "pull-request", "moved hung"},
		"a scenario that is named both directly and through the list is selected once": {
			catalogue, "hung pull-request killed moved pull-request", "hung moved killed",
		},
		"the list pull-request selects only scenarios that the catalogue has":       {catalogue[1:], "pull-request", "hung"},
		"a scenario named pull-request takes precedence over the list of that name": {withOwn, "pull-request", "pull-request"},
	} {
		found, err := Select(test.catalogue, strings.Fields(test.wanted))
		require.NoError(t, err, name)

		var names []string
		for _, s := range found {
			names = append(names, s.Name)
		}
		require.Equal(t, strings.Fields(test.want), names, name)
	}
}

func TestMisspeltListIsSuggested(t *testing.T) {
	_, err := Select(catalogue, []string{"pullrequest"})
	require.ErrorContains(t, err, "the nearest: pull-request")
}

// If no scenario belongs to the list pull-request, selecting the list must be an error. Otherwise a CI job would run nothing and pass.
func TestListWithoutMembersIsUnknown(t *testing.T) {
	_, err := Select(catalogue[1:2], []string{PullRequest})
	require.EqualError(t, err, `no scenario is called "pull-request"; the nearest: killed`)
}
