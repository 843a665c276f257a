package harness_test

import (
	"os"
	"reflect"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
)

// go doc shows no fields or methods for a type alias, so the doc comment of each alias lists them by hand. Such a list can become outdated.
func TestAliasCommentsListExistingNames(t *testing.T) {
	aliases := map[string]any{
		"Change": harness.Change{}, "Kind": harness.Kind{}, "Ledger": harness.Ledger{},
		"Lock": harness.Lock{}, "ManagerTiming": harness.ManagerTiming{}, "Pace": harness.Pace{},
		"Program": harness.Program{}, "Ref": harness.Ref{}, "Spec": harness.Spec{}, "Status": harness.Status{},
		"Subject": harness.Subject{}, "Workload": harness.Workload{},
	}
	var source string
	for _, file := range []string{"cluster.go", "workload.go", "engine.go", "harness.go"} {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		source += string(text)
	}

	listedName := regexp.MustCompile(`(?m)^//\t([A-Z]\w*)`)
	for alias, value := range aliases {
		comment := regexp.MustCompile(`(//.*\n)+type ` + alias + ` = `).FindString(source)
		listed := listedName.FindAllStringSubmatch(comment, -1)
		require.NotEmpty(t, listed, "the comment of %s lists nothing", alias)

		typ := reflect.TypeOf(value)
		for _, match := range listed {
			_, isField := typ.FieldByName(match[1])
			_, isMethod := reflect.PointerTo(typ).MethodByName(match[1])
			require.True(t, isField || isMethod, "the comment of %s lists %s, which does not exist", alias, match[1])
		}
	}
}
