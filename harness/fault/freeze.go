package fault

import "github.com/stormwatch/stormwatch/harness"

var freeze = define("Freeze", "all of the member's peer and client traffic stops; connections stay open",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		switches := blockClients(on.member)
		for _, p := range peers(on.member) {
			switches = append(switches, peerSwitches(on.member, p, hold)...)
			switches = append(switches, peerSwitches(p, on.member, hold)...)
		}
		return harness.Plan{Switches: switches}, checkRunning(on.member)
	})

// Freeze stops everything that a member sends and receives, from peers and clients, and closes nothing. A process after SIGSTOP behaves
// like this, or a virtual machine during a migration. Unlike those, the member keeps its timers: it loses its leader, and after some
// seconds ends the streams that require one. Their clients learn of that when the fault ends.
func Freeze(m harness.Referrer) Fault { return freeze.onMember(m) }
