package managers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/extensions/programs/program"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
)

// launch starts the program, blocks until it is ready, and supervises it from then on. The error says why it is not ready.
func (p *programClient) launch(ctx context.Context, targets []cluster.Target) error {
	l, err := p.program.Launch(ctx, targets)
	if err != nil {
		return err
	}
	ctx, cancel := p.startContext(ctx, l.At+p.program.Exec.Ready)
	defer cancel()
	if err = l.AwaitProbe(ctx); err == nil {
		err = p.awaitReady(ctx, l)
	}
	if err != nil {
		return p.program.Exec.ExplainBraces(err)
	}
	p.supervising.Go(func() { p.supervise(l) })
	return nil
}

// startContext returns a context that ends when the time to start is over, or the scenario is. Faults may extend that time.
func (p *programClient) startContext(ctx context.Context, deadline time.Duration) (context.Context, func()) {
	ctx, cancel := context.WithCancel(ctx)
	var waiting sync.WaitGroup
	waiting.Go(func() {
		defer cancel()
		_ = run.PollUntil(ctx, p.run.Timing().Observe, func() bool { // the start has ended
			if p.run.Elapsed() >= deadline {
				deadline = p.startDeadline()
			}
			return p.run.Elapsed() >= deadline || p.run.Check() != nil
		})
	})
	return ctx, func() { cancel(); waiting.Wait() }
}

// notReadyError says that a program has not become ready in time. The advice is not part of its text, since it belongs at the very end of
// the message, below the program's output.
type notReadyError struct {
	error
	advice string
}

// awaitReady blocks until the program has shown data from each cluster, or can be judged without a view.
func (p *programClient) awaitReady(ctx context.Context, l *program.Launch) error {
	for {
		last := ctx.Err() != nil
		if l.HasData() || p.viewOptional() && p.readyWithoutView(p.clusters, l.At, last) {
			return nil
		}
		if last {
			suffix, advice := p.missingViewSuffix()
			if err := l.NoDataError(suffix); err != nil {
				return &notReadyError{err, advice}
			}
			return nil
		}
		if err := l.AwaitReport(ctx); err != nil {
			return err
		}
	}
}

// viewOptional reports whether the program may be judged by what etcd tells it. An owner must still show when it leads.
func (p *programClient) viewOptional() bool {
	e, w := p.program.Exec, p.group.Workload
	if p.program.HasReported() {
		return p.mayLackView && cluster.HasConstantValues(w)
	}
	return p.mayLackView && e.View == "" && (len(w.Things) == 0 || e.ShowsWork())
}

// missingViewSuffix says why a program that has shown no view cannot be judged by its traffic either, as the end of a sentence, and
// which flag may help.
func (p *programClient) missingViewSuffix() (suffix, advice string) {
	switch {
	case p.viewOptional():
		why, flag := p.notJudgedReason(p.clusters)
		return ", and cannot be judged without one: " + why, flag
	case p.mayLackView && !p.program.HasReported() && len(p.group.Workload.Things) > 0:
		return ": --owns needs --leads or --works, or a view that says what it owns", ""
	}
	return "", ""
}

// explainStart adds to a program's startup error the possible causes that its traffic shows, and then the advice.
func (p *programClient) explainStart(err error, took time.Duration) error {
	_, exited := errors.AsType[*program.EarlyExitError](err)
	connected := false
	for _, c := range p.clusters {
		dialed := queryLog(p.Manager, c, (*delivery.Log).DialedMembers)
		connected = connected || len(dialed) > 0
		if refusal := queryLog(p.Manager, c, (*delivery.Log).Refusal); exited && refusal != "" {
			err = fmt.Errorf("%w\nin %s, %s", err, c, refusal)
		}
		on := p.group.Placement[c]
		if p.Number == 1 && on != nil && slices.ContainsFunc(dialed, func(member string) bool { return member != on.Name() }) {
			err = fmt.Errorf("%w\nuntil it is ready, only %s of %s accepts its connections, since the scenario places it there; "+
				"the others refuse them", err, on.Name(), c)
			if exited && len(dialed) == 1 {
				err = fmt.Errorf("%w. If it uses only one endpoint, add --one-endpoint", err)
			}
		}
	}
	if exited && !connected && !p.program.Exec.HasFixedClusters() {
		err = fmt.Errorf("%w\nit has not connected to etcd, and was given no endpoints. %s", err, delivery.EndpointsHint)
	}
	if exited && p.mayBeJob() {
		err = fmt.Errorf("%w%s", err, jobHint)
	}
	err = p.client.ExplainStart(err)
	noKeys := p.missingKeysAdvice(p.run.Context)
	if late, ok := errors.AsType[*notReadyError](err); ok && late.advice != "" && !strings.HasSuffix(noKeys, late.advice) {
		err = fmt.Errorf("%w\n%s", err, late.advice)
	}
	if noKeys != "" {
		err = fmt.Errorf("%w\n%s", err, noKeys)
	}
	if p.program.Exec.Setup != "" && strings.Contains(err.Error(), delivery.KeysHint) {
		err = fmt.Errorf("%w\n%s", err, setupKeysHint)
	}
	if took >= p.program.Exec.Ready && !strings.Contains(err.Error(), "--ready-within") {
		err = fmt.Errorf("%w\nIf it needs more than %v to start, raise --ready-within", err, p.program.Exec.Ready)
	}
	return err
}
