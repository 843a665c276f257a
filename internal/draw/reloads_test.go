package draw

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/internal/reload"
)

func TestEveryReloadPairIsDrawn(t *testing.T) {
	var drawn [][]reload.Kind
	for _, s := range drawStorms(250) {
		drawn = append(drawn, reloadsOf(s)...)
	}

	for _, pair := range reload.Pairs() {
		want := []reload.Kind{pair[0], pair[1], reload.Keep}
		slices.Sort(want)
		require.Contains(t, drawn, want)
	}
}

// reloadsOf returns one sorted list for each reload in a schedule. The list has the kind of change that the reload makes to each cluster.
func reloadsOf(s schedule.Schedule) (all [][]reload.Kind) {
	absent := map[string]bool{}
	lastFault := map[string]string{}
	for _, step := range s.Steps {
		switch a := step.Action.(type) {
		case schedule.Inject:
			lastFault[a.Clusters()[0]] = a.Fault.Name()
		case schedule.Apply:
			var kinds []reload.Kind
			for _, c := range s.Clusters {
				kind := reload.Keep
				switch {
				case !slices.Contains(a.Names, c.Name):
					kind = reload.Remove
				case absent[c.Name]:
					kind = reload.Add
				case lastFault[c.Name] == "AddMember":
					kind = reload.ChangeEndpoints
				case lastFault[c.Name] == "ChangePassword":
					kind = reload.ChangeLogin
				}
				absent[c.Name] = kind == reload.Remove
				kinds = append(kinds, kind)
			}

			slices.Sort(kinds)
			all = append(all, kinds)
			clear(lastFault)
		}
	}
	return all
}
