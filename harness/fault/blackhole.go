package fault

import (
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

var blackhole = defineSwitch("Blackhole", "all traffic between the member and its clients is blocked; connections stay open",
	hold, point.ClientAccept, point.ClientRead, point.ClientWrite)

// Blackhole blocks all traffic between a member and its clients: open connections stay open, new ones are neither accepted nor refused. The
// member and its peers still reach each other.
func Blackhole(m harness.Referrer) Fault { return blackhole.onMember(m) }

// blockClients returns the switches that hold all traffic between a member and its clients.
func blockClients(m *cluster.Member) []harness.Switch {
	return switchesAt(m, hold, point.ClientAccept, point.ClientRead, point.ClientWrite)
}
