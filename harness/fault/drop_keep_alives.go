package fault

import (
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

var dropKeepAlives = defineSwitch("DropKeepAlives",
	"lease keepalives sent to the member are lost; leases expire unless they are renewed through another member",
	drop, point.LeaseKeepAlive)

// DropKeepAlives drops all lease keepalives sent to a member. A client that does not try another member loses its lease after the TTL.
func DropKeepAlives(m harness.Referrer) Fault { return dropKeepAlives.onMember(m) }
