package diagnosis

import (
	"fmt"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// While a getter blocks, the harness sees neither the updates that a cache applies, nor that an instance leads. A view that lacks an update
// which etcd has not delivered would be stale with any getter, so that failure keeps its own diagnosis.
var blockedGetter = rules{
	broke(rule.NotShown).say(findBlockedGetter),
	broke(rule.Ownerless).among(allClients).say(findBlockedGetter),
}

// findBlockedGetter describes a call of the getter that was blocked at the time of the failure.
func findBlockedGetter(f *failure) string {
	getter := "getter"
	if f.hasRule(rule.Ownerless) {
		getter = "function leads"
	}
	for _, call := range f.log.BlockedGetters {
		switch {
		case !between(f.v.At, call.From+delivery.BlockedAfter, call.To):
		case call.To == delivery.Never:
			return fmt.Sprintf("Its %s was called at %s, and has not returned.", getter, record.Stamp(call.From))
		default:
			return fmt.Sprintf("Its %s was called at %s, and took %s.", getter, record.Stamp(call.From), rounded(call.To-call.From))
		}
	}
	return ""
}
