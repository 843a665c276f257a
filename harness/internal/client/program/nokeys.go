package program

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
)

// missingKeysAdvice returns advice for the user if the program has watched or read only ranges that contain no keys. It returns "" if the
// program can be judged without keys, by its leases, its work or its probe. It also returns "" for a Kubernetes controller, whose etcd
// traffic comes from its API server.
func (p *programClient) missingKeysAdvice(ctx context.Context) string {
	if p.Program.Exec.Kubernetes || p.Program.Exec.ShowsWork() || p.Program.HasPassedProbe() {
		return ""
	}
	var empty []delivery.Range
	for _, c := range p.Clusters {
		ranges := managers.QueryLog(p.Manager, c, (*delivery.Log).Requested)
		hasKeys := func(r delivery.Range) bool { return !cluster.IsEmpty(ctx, c, r) }
		if managers.QueryLog(p.Manager, c, (*delivery.Log).HasLeasedKeys) || slices.ContainsFunc(ranges, hasKeys) {
			return ""
		}
		empty = append(empty, ranges...)
	}
	if len(empty) == 0 {
		return ""
	}
	return fmt.Sprintf("it watches or reads only %s, where no key exists. %s", delivery.List(empty), delivery.KeysHint)
}

// warnOfMissingKeys logs a warning if the first instance finds no keys for a few seconds before stop is called. It does not end the start
// early, because the program may still write the keys itself, and its traffic does not show whether it will.
func (p *programClient) warnOfMissingKeys() (stop func()) {
	if p.Number > 1 {
		return func() {}
	}
	ctx, cancel := context.WithCancel(p.run.Context)
	var polling sync.WaitGroup
	polling.Go(func() {
		lastFine := p.run.Elapsed()
		// The only error is that ctx was canceled, which means that the start is over.
		_ = runstate.PollUntil(ctx, p.run.Timing().Election, func() bool {
			advice := p.missingKeysAdvice(ctx)
			if advice == "" {
				lastFine = p.run.Elapsed()
			}
			if p.run.Elapsed()-lastFine < p.run.Bounds().Election() {
				return false
			}
			p.run.Log.Warn(fmt.Sprintf("the program is not ready, and has %v to start: %s", p.Program.Exec.Ready, advice))
			return true
		})
	})
	return func() { cancel(); polling.Wait() }
}
