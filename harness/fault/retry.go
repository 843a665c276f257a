package fault

import (
	"context"

	"github.com/stormwatch/stormwatch/harness"
)

// undoWithRetry calls do to undo a fault. If that fails, for example because the quorum is lost, it keeps trying in the background.
func undoWithRetry(ctx context.Context, w *harness.World, what string, do func(context.Context) error) {
	err := do(ctx)
	if err == nil || ctx.Err() != nil {
		return
	}
	w.Note("the harness %s when it can: %v", what, err)
	w.Go(func(ctx context.Context) {
		for ctx.Err() == nil && do(ctx) != nil {
		}
	})
}
