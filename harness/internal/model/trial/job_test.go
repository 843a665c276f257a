package trial

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/request"
)

// traffic returns the traffic of a job that made the given requests. Each request is a method and a key, such as "Put:/a".
func traffic(kinds ...string) (t JobTraffic) {
	for _, kind := range kinds {
		method, key, _ := strings.Cut(kind, ":")
		t.Requests = append(t.Requests, Site{Cluster: "alpha", Manager: 1, Kind: request.Kind{Method: method, Key: key}})
	}
	return t
}

func plannedFaults(p *JobPlan) (faults []string) {
	for _, trial := range p.Trials {
		faults = append(faults, trial.Fault)
	}
	return faults
}

func TestJobGetsTrialsAtEachPosition(t *testing.T) {
	same := []string{"Put:/a", "Put:/a", "Put:/a", "Put:/a", "Put:/a", "RoleAdd", "Watch:/a", "LeaseKeepAlive", "LeaseKeepAlive"}
	p := PlanJob(traffic(append(same, "Put:/random")...), traffic(append(same, "Put:/other", "Range:/rare")...))

	require.Len(t, p.Trials, 7*5+1)
	require.Subset(t, plannedFaults(p), []string{
		"RefuseRequest(alpha, 1, Put@4:/a)", "LoseResponse(alpha, 1, Put@6)", "KillJob(alpha, 1, RoleAdd)", "RefuseFrom(alpha, 1, Put:/a)",
	})
	require.Equal(t, []string{"Watch:/a", "each Range that only one healthy run made"}, p.Untried(len(p.Trials)))
}

func TestParallelRequestsKeepTheirKeys(t *testing.T) {
	p := PlanJob(traffic("Range:/a", "Range:/b"), traffic("Range:/b", "Range:/a"))

	require.Equal(t, []string{"StallRead(alpha, 1, Range:/a)", "StallRead(alpha, 1, Range:/b)"}, plannedFaults(p)[:2])
	require.Contains(t, plannedFaults(p), "RefuseFrom(alpha, 1, Range:/b)")
	require.Equal(t, "StallRead(alpha, 1, Range@2)", p.Trials[1].ByPosition)
}

func TestKeyWithASecretIsHitByPosition(t *testing.T) {
	job := traffic("Range:/a", "Range:/sesame")
	job.Secret = map[Site]bool{job.Requests[1]: true}

	require.Equal(t, []string{"Range:/a", "Range@2"}, PlanJob(job, job).Requests())
}

func TestLoopDoesNotUseUpAJobsTrials(t *testing.T) {
	kinds := []string{"Put:/status"}
	for i := range 90 {
		kinds = append(kinds, fmt.Sprintf("Put:/users/%d/name", i))
	}
	job := traffic(append(kinds, "Delete:/users/lock", "Put:/status")...)
	p := PlanJob(job, job)

	require.Subset(t, plannedFaults(p)[:10], []string{
		"RefuseRequest(alpha, 1, Put@2:/status)", "RefuseRequest(alpha, 1, Put:/users/89/name)",
		"RefuseRequest(alpha, 1, Delete:/users/lock)", "LoseResponse(alpha, 1, Delete:/users/lock)",
	})
	require.Equal(t, "Put:/users/9/name", p.Untried(40)[0])
}
