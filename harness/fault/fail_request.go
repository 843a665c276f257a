package fault

import (
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

var failRequest = define("FailRequest", "the member rejects calls to the given method with a timeout error, without executing them",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		return harness.Plan{
			Switches: switchesAt(on.member, point.Decision{Kind: point.Fail}, point.Unary(on.method)),
		}, checkRunning(on.member)
	})

// FailRequest makes a member reject calls to one of etcd's gRPC methods, such as "Range", with a timeout error, without executing them.
func FailRequest(m harness.Referrer, method string) Fault { return failRequest.withMethod(m, method) }
