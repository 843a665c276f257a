package fault

import (
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

var hangDisk = defineSwitch("HangDisk", "writes to the member's disk hang, which blocks its raft loop",
	hold, point.WALSave)

// HangDisk makes a member's disk hang: no write to its raft log completes. The member's raft loop waits for the write, so a leader keeps
// calling itself leader after the others have elected another (the PD incident of May 2026).
//
// The member's database keeps working. If a real disk hangs during a database commit, the member also blocks the operations that
// [Defragment] blocks.
func HangDisk(m harness.Referrer) Fault { return hangDisk.onMember(m) }
