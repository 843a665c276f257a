package fault

import (
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

var dropWatchCreate = defineSwitch("DropWatchCreate", "the member never answers requests to create a watch; open watches keep working",
	drop, point.WatchCreate)

// DropWatchCreate drops every request to create a watch on a member, so that it is never answered. Open watches and everything else keep
// working. A client that keeps its watches on one gRPC stream creates them one after another, so that all later ones wait too. clientv3
// sets no deadline when it reopens a broken watch, so to a manager this looks like a silent member.
func DropWatchCreate(m harness.Referrer) Fault { return dropWatchCreate.onMember(m) }
