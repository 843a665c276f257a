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

// Freeze blocks all traffic between a member and its peers and clients, and closes no connection. This resembles a process after SIGSTOP,
// or a virtual machine during a migration, except that the member's timers keep running. So the member loses its leader, and after some
// seconds ends the streams that require a leader. Their clients learn of that when the fault is healed.
func Freeze(m harness.Referrer) Fault { return freeze.onMember(m) }
