package main

import (
	"context"
	"errors"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// panicsOnCompaction watches the settings, and resumes from its last revision. The bug: it panics if that revision has been compacted.
func panicsOnCompaction(e *etcd, bug bool) {
	e.repeat(0, func(ctx context.Context) error {
		if e.revision == 0 {
			if err := e.read(ctx); err != nil {
				return err
			}
		}
		err := e.follow(silence)
		if errors.Is(err, rpctypes.ErrCompacted) {
			if bug {
				panic(err)
			}
			e.revision = 0
		}
		return err
	})
}
