package trial

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/request"
)

func (t *JobTraffic) add(method, key string, count int) {
	s := Site{Cluster: "alpha", Manager: 1, Kind: request.Kind{Method: method, Key: key}}
	t.Sites = append(t.Sites, s)
	t.Counts[s] = count
}

func plannedFaults(t JobTraffic) (faults []string) {
	for _, trial := range t.Plan() {
		faults = append(faults, trial.Fault)
	}
	return faults
}

func TestJobGetsTrialsForWhatBothRunsSent(t *testing.T) {
	first := JobTraffic{Clusters: []string{"alpha", "beta"}, Counts: map[Site]int{}}
	first.add("Range", "/a", 9)
	first.add("LeaseKeepAlive", "", 5)
	first.add("Watch", "/a", 1)
	first.add("Put", "/rare", 1)

	second := JobTraffic{Clusters: []string{"alpha"}, Counts: map[Site]int{}}
	second.add("Range", "/a", 7)
	second.add("LeaseKeepAlive", "", 5)
	second.add("Watch", "/a", 1)

	require.Equal(t, []string{
		"RefuseConnections(alpha, 1)", "RefuseRequest(alpha, 1, LeaseKeepAlive)", "StallRead(alpha, 1, Range:/a)",
		"StallRead(alpha, 1, Range@7:/a)", "StallRead(alpha, 1, Range@2:/a)", "StallRead(alpha, 1, Range@3:/a)",
	}, plannedFaults(first.Common(second)))
}

func TestLoopDoesNotUseUpAJobsTrials(t *testing.T) {
	job := JobTraffic{Counts: map[Site]int{}}
	job.add("Put", "/status", 2)
	for i := range 90 {
		job.add("Put", fmt.Sprintf("/users/%d/name", i), 1)
	}
	job.add("Delete", "/users/lock", 1)

	require.Subset(t, plannedFaults(job)[:10], []string{
		"RefuseRequest(alpha, 1, Put@2:/status)", "RefuseRequest(alpha, 1, Put:/users/89/name)",
		"RefuseRequest(alpha, 1, Delete:/users/lock)", "LoseResponse(alpha, 1, Delete:/users/lock)",
	})
}
