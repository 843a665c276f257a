package check

import "github.com/stormwatch/stormwatch/harness/internal/model/disruption"

type (
	span  = disruption.Span
	spans = disruption.Spans
)
