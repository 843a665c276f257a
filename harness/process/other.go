//go:build !linux

package process

import (
	"context"
	"errors"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
)

// Start returns an error.
func (Engine) Start(context.Context, engine.Spec, engine.Env) (engine.Members, error) {
	return nil, errors.New("the process engine needs Linux: no other system reports when etcd writes to its disk, and which " +
		"member has opened a connection")
}
