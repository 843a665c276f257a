//go:build unix

package subprocess

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/internal/shell"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestTrafficDuringEachKindOfQueryIsPrompted(t *testing.T) {
	testutil.SkipIfShort(t)
	for _, kind := range []string{"view", "ask", "probe"} {
		t.Run(kind, func(t *testing.T) {
			r := runstate.New(t.Context(), "", bound.Production(), 0)
			defer r.End()
			p := &Program{Run: r, Recorder: r.Recorder, Workload: &cluster.Workload{}, Log: zap.NewNop(), changed: make(chan struct{})}
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			dial := func() { r.Recorder.Sent("alpha", delivery.Dials); stop() }
			if kind == "view" {
				service := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { dial() }))
				defer service.Close()
				p.pollView(ctx, Exec{View: service.URL})
			} else {
				asked := filepath.Join(t.TempDir(), "asked")
				command := fmt.Sprintf("touch %s; sleep 20", shell.Quote(asked))
				r.Go(func(ctx context.Context) {
					_ = runstate.PollUntil(ctx, time.Millisecond, func() bool { found, _ := filepath.Glob(asked); return found != nil })
					dial()
				})
				if kind == "ask" {
					p.pollCommand(ctx, Exec{Ask: command})
				} else {
					p.repeat(ctx, Exec{}, command, time.Second, func() {}, func(result) {})
				}
			}
			require.Len(t, r.Recorder.Finish().Prompted, 1)
		})
	}
}
