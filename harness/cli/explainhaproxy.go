package cli

import (
	"fmt"
	"io"

	"github.com/stormwatch/stormwatch/harness/internal/judge/diagnosis"
)

// haproxyTopic is the argument of explain that is neither a problem nor a scenario.
const haproxyTopic = "haproxy"

// explainHAProxy prints what HAProxy fixes and costs, and the configuration that --haproxy starts.
func explainHAProxy(out io.Writer) { fmt.Fprintf(out, "%s\n\n", diagnosis.HAProxy()) }
