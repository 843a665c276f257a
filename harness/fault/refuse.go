package fault

import (
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

var refuse = defineSwitch("Refuse", "the member refuses new client connections; open ones keep working",
	point.Decision{Kind: point.Refuse}, point.ClientAccept)

// Refuse makes a member refuse new client connections. Existing connections stay open.
func Refuse(m harness.Referrer) Fault { return refuse.onMember(m) }
