package apiserver

import (
	"context"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/recorder"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Each request that hangs costs a standby one attempt to take the lease. So the control client must notice even a single hung request,
// because no takeover can be required while requests hang.
func TestControlClientSeesOneHungRequestAmongGoodOnes(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var requests atomic.Int32
	server := fakeServer(t, func(_ http.ResponseWriter, r *http.Request) {
		switch requests.Add(1) {
		case 2:
			// Read the whole body, because the HTTP server does not otherwise notice that the client has given up.
			_, _ = io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
		case 5:
			stop()
		}
	})
	timing := bound.Compressed()
	control := ControlClient{
		Server: server, Every: time.Millisecond, Timeout: disruption.ControlTimeout(timing), Epoch: func() int { return 1 },
		Recorder: recorder.New(timing),
	}
	control.Run(ctx)

	control.Recorder.Look(func(r *record.Record) {
		seen := disruption.Observations{Bounds: r.Bounds(), End: r.End}
		for _, s := range r.ControlReads {
			if s.Lease {
				seen.Leases = append(seen.Leases, disruption.Answer{Sent: s.Sent, Answered: s.Answered})
			}
		}
		require.NotEmpty(t, disruption.Compute(seen).NoLease)
	})
}
