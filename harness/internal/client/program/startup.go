package program

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/client/subprocess"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
)

// Start launches the program, and blocks until it has shown data from each of its clusters. The program is judged only from then on. If it
// shows no data, that is a usage error.
func (p *programClient) Start() ([]*cluster.Cluster, error) {
	targets, err := p.Targets(p.Clusters)
	if err != nil {
		return nil, err
	}
	if p.group.IsTrial() {
		return p.Clusters, p.StartTrial(targets)
	}
	started := p.run.Elapsed()
	stopWarning := p.warnOfMissingKeys()
	err = p.LaunchAndWait(p.run.Context, targets)
	stopWarning()
	if err != nil {
		err = p.explainStart(err, p.run.Elapsed()-started)
		return nil, cmp.Or(p.run.Check(), runstate.Usage(err)) // an interrupted run is not the user's mistake
	}
	if p.Number == 1 && p.group.Sources().Claims == managers.Work {
		if err := p.awaitFirstWork(started); err != nil {
			return nil, err
		}
	}
	shows := func(c *cluster.Cluster) bool { v, _ := p.Program.View(c.Name()); return len(v.Facts) > 0 }
	if p.Number == 1 && !slices.ContainsFunc(p.Clusters, shows) {
		p.group.DropView()
	}
	viewed := slices.ContainsFunc(p.Clusters, func(c *cluster.Cluster) bool { return p.group.NoView(c) == "" })
	p.Program.NoFacts.Store(!viewed) // without a view, a restart need not wait for entries
	return p.Clusters, p.FirstApply(p.Clusters)
}

// explainStart extends a program's startup error with the possible causes that its traffic shows, followed by advice for the user.
func (p *programClient) explainStart(err error, took time.Duration) error {
	_, exited := errors.AsType[*subprocess.EarlyExitError](err)
	connected := false
	for _, c := range p.Clusters {
		dialed := managers.QueryLog(p.Manager, c, (*delivery.Log).DialedMembers)
		connected = connected || len(dialed) > 0
		if refusal := managers.QueryLog(p.Manager, c, (*delivery.Log).Refusal); exited && refusal != "" {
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
	if exited && !connected && !p.Program.Exec.HasFixedClusters() {
		err = fmt.Errorf("%w\nit has not connected to etcd, and was given no endpoints. %s", err, delivery.EndpointsHint)
	}
	if exited && p.Program.MayBeJob() {
		err = fmt.Errorf("%w%s", err, subprocess.JobHint)
	}
	err = p.Client().ExplainStart(err)
	noKeys := p.missingKeysAdvice(p.run.Context)
	if late, ok := errors.AsType[*managers.NotReadyError](err); ok && late.Advice != "" && !strings.HasSuffix(noKeys, late.Advice) {
		err = fmt.Errorf("%w\n%s", err, late.Advice)
	}
	if noKeys != "" {
		err = fmt.Errorf("%w\n%s", err, noKeys)
	}
	if p.Program.Exec.Setup != "" && strings.Contains(err.Error(), delivery.KeysHint) {
		err = fmt.Errorf("%w\n%s", err, setupKeysHint)
	}
	if took >= p.Program.Exec.Ready && !strings.Contains(err.Error(), "--ready-within") {
		err = fmt.Errorf("%w\nIf it needs more than %v to start, raise --ready-within", err, p.Program.Exec.Ready)
	}
	return err
}
