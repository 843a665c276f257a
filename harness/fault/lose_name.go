package fault

import (
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

var loseName = defineSwitch("LoseName", "the member's host name stops resolving; open connections keep working; needs the virtual engine",
	point.Decision{Kind: point.Refuse}, point.Resolve)

// LoseName makes a member's host name stop resolving, as for a pod without an address. Existing connections stay open.
func LoseName(m harness.Referrer) Fault { return loseName.onMember(m) }
