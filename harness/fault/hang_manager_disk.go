package fault

import (
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
)

var hangManagerDisk = func() *kind {
	k := defineManagerFault("HangManagerDisk",
		"a client program's disk syncs hang while the rest of its process keeps running",
		0, (*harness.ManagerProcess).HangDisk)
	hang := k.plan
	k.plan = func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		plan, err := hang(w, on)
		// A fresh view cannot be required, since the manager may need its disk for that. Ownership is still checked.
		plan.Bound = record.FailoverBound{Name: "its own disk", Lasting: 24 * time.Hour}
		return plan, err
	}
	return k
}()

// HangManagerDisk hangs the disk of a manager (numbered from 1): every fsync and fdatasync blocks, while its other threads keep running. An
// owner whose work is stuck must release what it owns. The fault needs Linux and, like [Pause], a manager in a separate process.
func HangManagerDisk(manager int) Fault { return Fault{hangManagerDisk, arguments{manager: manager}} }
