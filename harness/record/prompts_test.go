package record

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
)

func TestPromptExplainsLimitedTraffic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := NewRecorder(bound.Production())
		r.Sent("alpha", Dials) // This dial precedes the harness's query, so it is not attributed to the query.
		answered := r.Prompt()
		for range 100 {
			r.Sent("alpha", Requests, "Range")
		}
		r.Sent("alpha", Dials)
		answered(2 * time.Second)
		<-time.After(time.Second)
		r.Sent("alpha", Dials)
		<-time.After(time.Second)
		r.Sent("alpha", Dials) // This dial comes 2 s after the query was answered, too late to be attributed to it.
		require.Equal(t, []Traffic{{Cluster: "alpha", Dials: 1, Requests: maxPrompted}, {Cluster: "alpha", Second: 1, Dials: 1}},
			r.Finish().Prompted)
	})
}
