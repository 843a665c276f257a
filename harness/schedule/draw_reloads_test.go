package schedule

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/record"
)

func TestEveryReloadPairIsDrawn(t *testing.T) {
	var drawn [][]record.ReloadKind
	for _, s := range drawStorms(250) {
		drawn = append(drawn, reloadsOf(s)...)
	}

	for _, pair := range record.ReloadPairs() {
		want := []record.ReloadKind{pair[0], pair[1], record.ReloadKeeps}
		slices.Sort(want)
		require.Contains(t, drawn, want)
	}
}

// reloadsOf returns one sorted list for each reload in a schedule. The list has the kind of change that the reload makes to each cluster.
func reloadsOf(s Schedule) (all [][]record.ReloadKind) {
	absent := map[string]bool{}
	lastFault := map[string]string{}
	for _, step := range s.Steps {
		switch a := step.Action.(type) {
		case Inject:
			lastFault[a.Clusters()[0]] = a.Fault.Name()
		case Apply:
			var kinds []record.ReloadKind
			for _, c := range s.Clusters {
				kind := record.ReloadKeeps
				switch {
				case !slices.Contains(a.Names, c.Name):
					kind = record.ReloadRemoves
				case absent[c.Name]:
					kind = record.ReloadAdds
				case lastFault[c.Name] == "AddMember":
					kind = record.ReloadChangesEndpoints
				case lastFault[c.Name] == "ChangePassword":
					kind = record.ReloadChangesLogin
				}
				absent[c.Name] = kind == record.ReloadRemoves
				kinds = append(kinds, kind)
			}

			slices.Sort(kinds)
			all = append(all, kinds)
			clear(lastFault)
		}
	}
	return all
}
