package fault

import (
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

var dropAnswer = define("DropAnswer", "the member executes calls to the given method, but its responses are lost",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		return harness.Plan{
			Switches: switchesAt(on.member, drop, point.Unary(on.method)),
		}, checkRunning(on.member)
	})

// DropAnswer makes a member execute calls to one of etcd's gRPC methods, such as "Txn", and then drops the responses. The caller waits
// until its deadline and does not know whether its write took effect.
func DropAnswer(m harness.Referrer, method string) Fault { return dropAnswer.withMethod(m, method) }
