package check

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/record"
)

func TestOnlyProgramsAreAdvisedToStartLater(t *testing.T) {
	reason := func(isProgram bool) string {
		r := run(func(r *record.Record) {
			r.Viewless = true
			r.Outlives = isProgram
			r.Commits = nil
		})
		return newManagers(r)[0].noViewReason()
	}

	require.Equal(t, "the client followed no key that could be updated", reason(false))
	require.Contains(t, reason(true), "--ready-within or --poll")
}
