package harness

import (
	"context"
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
)

// Deprecated: Use [Lock].
type Thing = Lock

// Deprecated: Use [World.Sleep].
func (w *World) Pass(d time.Duration) { w.Sleep(d) }

// Deprecated: Use [World.Skip].
func (w *World) NotAsked(why string) { w.Skip(why) }

// Deprecated: Use [World.Snapshot].
func (w *World) SoFar() *record.Record { return w.Snapshot() }

// Deprecated: Use [World.Go].
func (w *World) Later(f func(context.Context)) { w.Go(f) }
