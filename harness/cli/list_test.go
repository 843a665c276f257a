package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
)

func TestListMarksDefaultScenarios(t *testing.T) {
	scenarios := []harness.Scenario{
		{Name: "plain"},
		{Name: "lock", Owners: true},
		{Name: "login", Clusters: []harness.Spec{{Auth: true}}},
		{Name: "deleted"},
		{Name: "api", Programs: true},
	}
	for name, test := range map[string]struct {
		catalogue Catalogue
		want      []string
	}{
		"marks each scenario with the clients whose lists name it": {
			Catalogue{
				ForPrograms: []string{"plain", "lock", "login"}, ForProbes: []string{"deleted"}, ForControllers: []string{"lock", "api"},
			},
			[]string{"programs", "programs with a lock, controllers", "programs with credentials", "probes", "controllers"},
		},
		"marks the programs' scenarios for controllers too if ForControllers is empty": {
			Catalogue{ForPrograms: []string{"plain"}}, []string{"programs, controllers", "", "", "", ""},
		},
		"marks every ordinary scenario for programs if ForPrograms is empty": {
			Catalogue{ForControllers: []string{"api"}, ForProbes: []string{"deleted"}},
			[]string{"programs", "programs with a lock", "programs with credentials", "programs", "controllers"},
		},
		"marks nothing if the catalogue has no lists of defaults": {Catalogue{}, []string{"", "", "", "", ""}},
	} {
		test.catalogue.Scenarios = scenarios
		for i, entry := range test.catalogue.listScenarios() {
			want := scenarios[i].Name + "\t"
			if test.want[i] != "" {
				want += "[default for " + test.want[i] + "] "
			}
			require.Equal(t, want, entry.text, name)
		}
	}
}

func TestOwnPullRequestScenarioRemovesTheMarks(t *testing.T) {
	c := Catalogue{Scenarios: []harness.Scenario{{Name: "calm", PullRequest: true}}}
	require.Equal(t, "calm\t[in pull-request] ", c.listScenarios()[0].text)

	c.Scenarios = append(c.Scenarios, harness.Scenario{Name: "pull-request"})
	require.Equal(t, "calm\t", c.listScenarios()[0].text)
}

func TestRunAcceptsPullRequest(t *testing.T) {
	c := catalogue()
	c.Scenarios = []harness.Scenario{{Name: "calm", PullRequest: true}, {Name: "other"}}

	tasks, err := scenarioTasks(c, []string{"pull-request", "calm"})
	require.NoError(t, err)
	require.Len(t, tasks, 1)
	require.Equal(t, []string{"run", "calm"}, tasks[0].words)
}
