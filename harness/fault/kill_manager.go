package fault

import (
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
)

var killManager = defineManagerFault("KillManager",
	"a client program is killed along with its child processes; healing restarts it",
	faultkind.EndsClient, (*harness.ManagerProcess).Kill)

// KillManager kills a manager (numbered from 1). Healing restarts it. Like [Pause], it needs a manager in a separate process.
//
// When the fault is healed, a new process starts. An earlier [Pause] or [HangManagerDisk] does not affect that process.
func KillManager(manager int) Fault { return Fault{killManager, arguments{manager: manager}} }
