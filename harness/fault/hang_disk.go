package fault

import (
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/point"
)

var hangDisk = defineSwitch("HangDisk", "writes to the member's disk hang, which blocks its raft loop",
	hold, point.WALSave)

// HangDisk makes a member's disk hang: no write to its raft log completes. The member's raft loop waits for the write, so a leader keeps
// calling itself leader after the others have elected another (the PD incident of May 2026).
//
// The database keeps working. If a real disk hangs in a commit of the database, the member also blocks all that [Defragment] does.
func HangDisk(m harness.Referrer) Fault { return hangDisk.onMember(m) }
