package cli

import (
	_ "embed"
	"fmt"
	"io"
	"strings"

	"github.com/stormwatch/stormwatch/deploy"
)

// haproxyTopic is the argument of explain that is neither a problem nor a scenario.
const haproxyTopic = "haproxy"

//go:embed explainhaproxy.md
var haproxyText string

// explainHAProxy prints what HAProxy fixes and costs, and the configuration that --haproxy starts.
func explainHAProxy(out io.Writer) {
	fmt.Fprintf(out, "%s\n```text\n%s```\n\n", strings.ReplaceAll(haproxyText, "\r\n", "\n"), deploy.HAProxy())
}
