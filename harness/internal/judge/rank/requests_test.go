package rank

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

func TestRequestsAreAlignedUnderTheSymptom(t *testing.T) {
	v := record.Verdict{Diagnosis: "later", Symptom: "It stalled.", Requests: &record.RequestTable{Rows: []record.RequestRow{
		{AtMs: 900, Source: "shop.go:29", Request: "Range /services/*", Member: "m2", Result: "ok (× 5, every 1s)"},
		{AtMs: 12900, Request: "RequestProgress", Member: "m2", Result: "revision 10"},
	}}}
	require.Equal(t, `later
   It stalled.
      0.900s  shop.go:29  Range /services/*  m2  ok (× 5, every 1s)
     12.900s              RequestProgress    m2  revision 10`, Describe(v).Text("   "))
}

func TestLongRequestsFitIn120Columns(t *testing.T) {
	table := &record.RequestTable{Rows: []record.RequestRow{{
		AtMs: 3_600_000, Source: strings.Repeat("file", 20) + ".go:123", Request: "Range /" + strings.Repeat("鍵", 60) + "/end",
		Member: "m1,m2,m3,m4,m5", Result: "permission " + strings.Repeat("denied ", 20) + "(× 5)",
	}}}
	line := "    " + Describe(record.Verdict{Requests: table}).Requests
	require.LessOrEqual(t, len([]rune(line))+strings.Count(line, "鍵"), 120, line)
	require.Regexp(t, `^ +3600.000s  file\S*…\S*\.go:123  Range /鍵+…鍵+/end +m1\S*…  permission denied .*…$`, line)
	require.LessOrEqual(t, format.Width(RequestLines(table, 104)), 104)
}

func TestOnlyTheKeyOfALongRequestIsShortened(t *testing.T) {
	table := &record.RequestTable{Rows: []record.RequestRow{{
		Source: "elector.go:187", Request: "Watch stream breaks /gocron/the/elector/71b9dc6acfac4202",
		Member: "m1", Result: "connection failed",
	}}}
	require.Contains(t, RequestLines(table, 86), "  Watch stream breaks /gocron/…r/…4202  m1  connection failed")
}
