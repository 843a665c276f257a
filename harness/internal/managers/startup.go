package managers

import (
	"errors"
	"fmt"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/program"
)

// explainStart adds to a program's startup error the possible causes that its traffic shows.
func (p *programClient) explainStart(err error) error {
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
	if e := p.program.Exec; exited && !connected && !e.HasFixedClusters() && !e.Kubernetes {
		err = fmt.Errorf("%w\nit has not connected to etcd, and was given no endpoints. %s", err, delivery.EndpointsHint)
	}
	return err
}
