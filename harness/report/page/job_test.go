package page

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/report"
)

func TestSavedJobHasAStoryAndNoPicture(t *testing.T) {
	const saved = `{"job": true, "outcome": "failed", "record": {"end_ms": 900}, "verdicts": [{
		"oracle": "no crash", "rule": "hang", "outcome": "failed", "symptom": "After a fault, the job hung",
		"story": [{"step": 1, "actor": "run 1", "action": "Put /<b>", "result": "refused", "fault": true}]}]}`
	var run report.Run
	require.NoError(t, json.Unmarshal([]byte(saved), &run))

	var html strings.Builder
	require.NoError(t, Write(&html, []report.Run{run}, Options{}))
	require.Contains(t, html.String(), "<h2>new: The job hangs</h2>")
	require.Contains(t, html.String(), "<td>Put /&lt;b&gt;</td><td>FAULT: refused</td>")
	require.NotContains(t, html.String(), "<svg")
}
