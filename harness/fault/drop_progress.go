package fault

import (
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

var dropProgress = defineSwitch("DropProgress", "the member's responses to watch progress requests are lost; events still arrive",
	drop, point.ProgressResponse)

// DropProgress drops a member's responses to watch progress requests. Events still arrive.
func DropProgress(m harness.Referrer) Fault { return dropProgress.onMember(m) }

var dropProgressRequests = defineSwitch("DropProgressRequests", "watch progress requests are lost before they reach the member",
	drop, point.ProgressRequest)

// DropProgressRequests drops all watch progress requests before they reach a member.
func DropProgressRequests(m harness.Referrer) Fault { return dropProgressRequests.onMember(m) }
