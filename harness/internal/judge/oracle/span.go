package oracle

import "github.com/stormwatch/stormwatch/harness/internal/model/trouble"

type (
	span  = trouble.Span
	spans = trouble.Spans
)
