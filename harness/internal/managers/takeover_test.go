package managers

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/record"
)

func TestClaimSucceedsOnlyTheLostLock(t *testing.T) {
	claim := func(name string, from, to time.Duration) record.Ownership {
		return record.Ownership{Thing: record.Subject{Name: name}, From: from, To: to}
	}
	const fault = 10
	for name, test := range map[string]struct {
		former, other record.Ownership
		want          bool
	}{
		"takeover":                     {claim("leader", 0, 20), claim("leader", 22, 30), true},
		"next job":                     {claim("job", 0, 8), claim("job", 12, 13), true},
		"short turns":                  {claim("job", 0, 11), claim("job", 1, 30), true},
		"own heartbeat":                {claim("leader", 0, 20), claim("replica-2", 12, 30), false},
		"shard moved before the fault": {claim("shard", 0, 5), claim("shard", 6, 30), false},
	} {
		require.Equal(t, test.want, succeeds(test.other, []record.Ownership{test.former}, fault), name)
	}
}
