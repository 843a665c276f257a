package instance

import (
	"context"

	"github.com/stormwatch/stormwatch/harness"
)

// Neighbour returns a program that acts as another client. It writes its keys once, next to the manager's, and the manager must not touch
// them.
func Neighbour(values map[string]string) func(context.Context, *harness.Ledger) error {
	return func(ctx context.Context, l *harness.Ledger) error {
		if err := l.PutForeign(ctx, values); err != nil {
			return err
		}
		<-ctx.Done()
		return ctx.Err()
	}
}
