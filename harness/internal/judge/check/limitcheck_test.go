package check

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/record"
)

// waiting is a stub for the description of what a segment waits for, such as an update that the view lacks.
type waiting struct{}

func (waiting) String() string { return "waiting" }

func TestSegmentUsesOnlyOverlappingLimits(t *testing.T) {
	in := &tenure{boundaries: []time.Duration{0, at(5), at(10), at(20), at(30), at(40)}}
	allowed := func(when time.Duration) (record.Limit, bool) {
		if when <= at(20) || when > at(30) {
			return record.Limit{Max: time.Second}, true
		}
		return record.Limit{Max: at(40)}, true
	}
	var findings limitCheck
	findings.add(in, []segment{{from: at(20), to: at(30), since: 0, what: waiting{}}}, allowed)
	require.True(t, findings.checked)
	require.Zero(t, findings.violations)
	require.Equal(t, at(30), findings.closest.age)
}

func TestSegmentSplitsAtLimitChange(t *testing.T) {
	in := &tenure{boundaries: []time.Duration{0, at(10), at(20)}}
	var findings limitCheck
	findings.add(in, []segment{{from: at(5), to: at(20), since: at(5), what: waiting{}}}, func(when time.Duration) (record.Limit, bool) {
		return record.Limit{Max: at(6)}, when > at(10)
	})
	require.Equal(t, 1, findings.violations)
	require.Equal(t, at(11), findings.worst.at)
	require.Equal(t, at(20), findings.worst.measuredAt)
	require.Equal(t, at(9), findings.worst.excess)
}

func TestPassSaysWhyItAllowedMoreThanTheUserLimit(t *testing.T) {
	limit := record.Limit{Max: 6 * time.Second, Why: "etcd was slow"}
	lc := limitCheck{closest: measurement{cluster: "alpha", age: time.Second, limit: limit}}
	const explained = "worst 1s of 6s allowed, which is more than your 5s because etcd was slow (alpha)"
	require.Equal(t, explained, lc.marginWithUserLimit(5*time.Second))
	require.Equal(t, "worst 1s of 6s allowed (alpha)", lc.marginWithUserLimit(6*time.Second))
}
