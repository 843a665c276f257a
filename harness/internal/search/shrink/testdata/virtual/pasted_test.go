package schedules_test

import (
	"testing"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/harness/virtual"
)

// no way back fails: alpha: revision 7 after revision 9
// The failure occurs once HangDisk(alpha/m1) has lasted 7.0s.
func TestNoWayBackResumeFromZero17(t *testing.T) {
	var candidate harness.Candidate // REPLACE this with your candidate; the schedule was found with "resume-from-zero"

	s, err := schedule.Parse(`
generated
cluster alpha 3 tls
watch alpha/leader
5s for 7s HangDisk(alpha/leader)
`)
	if err != nil {
		t.Fatal(err)
	}
	harness.Run(t, virtual.New(t, 17), s.Scenario("no-way-back-resume-from-zero-17"), candidate,
		harness.Options{Seed: 17, Workload: "services"})
}
