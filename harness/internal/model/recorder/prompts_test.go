package recorder

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
)

func TestPromptExplainsLimitedTraffic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := New(bound.Production())
		r.Sent("alpha", delivery.Dials) // This dial precedes the harness's query, so it is not attributed to the query.
		answered := r.Prompt()
		for range 100 {
			r.Sent("alpha", delivery.Requests, "Range")
		}
		r.Sent("alpha", delivery.Dials)
		answered(2 * time.Second)
		<-time.After(time.Second)
		r.Sent("alpha", delivery.Dials)
		<-time.After(time.Second)
		r.Sent("alpha", delivery.Dials) // This dial comes 2 s after the query was answered, too late to be attributed to it.
		require.Equal(t, []delivery.Traffic{{Cluster: "alpha", Dials: 1, Requests: maxPrompted}, {Cluster: "alpha", Second: 1, Dials: 1}},
			r.Finish().Prompted)
	})
}
