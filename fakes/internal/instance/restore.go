package instance

import (
	"context"
	"errors"
	"time"

	"github.com/stormwatch/stormwatch/harness"
)

// restoreTracker tracks an absent instance's announcement, in case a restore brings it back.
type restoreTracker struct {
	instance *Instance
	ledger   *harness.Ledger
	// restores is the cluster's restore count at the last lookup. found is whether the key existed then, and alive is the lookup's time.
	restores int
	found    bool
	alive    time.Duration
}

// watch looks for the key after each restore, and then repeatedly while it is there. It returns when ctx ends.
func (r *restoreTracker) watch(ctx context.Context) error {
	ticker := time.NewTicker(r.ledger.RefreshInterval())
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return ctx.Err()
		}
		if err := r.check(ctx); err != nil {
			return err
		}
	}
}

// check looks up the key if a restore may have brought it back. If the key was there at the last lookup and is gone now, it records that
// the key has expired.
func (r *restoreTracker) check(ctx context.Context) error {
	restores, begun := r.ledger.Restores(), r.ledger.Elapsed()
	if restores == r.restores && !r.found {
		return nil
	}
	_, found, err := r.ledger.Get(ctx, string(r.instance.Withdraw[0].KeyBytes()))
	if err != nil {
		return err
	}
	// If another restore has removed the key, the ledger has already recorded that with the restore.
	if r.found && !found && restores == r.restores {
		r.ledger.Expired(r.instance.Subject, r.alive)
	}
	r.restores, r.found, r.alive = restores, found, begun
	return nil
}

// withdraw deletes the key if it is there.
func (r *restoreTracker) withdraw(ctx context.Context) error {
	if err := r.check(ctx); err != nil || !r.found {
		return err
	}
	err := r.ledger.Write(ctx, r.instance.Subject, "", r.instance.Withdraw...)
	if errors.Is(err, harness.ErrLeaseLost) {
		r.ledger.Expired(r.instance.Subject, r.alive)
		return nil
	}
	return err
}
