// Package told defines the type of record.Record.Told, the log of what etcd delivered to a manager. The package exists only because that
// released type cannot change its import path. The implementation is in package delivery.
package told

import (
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
)

// Log is a [delivery.Log] as a record stores it.
type Log delivery.Log

// Followed is [delivery.Log.Followed].
func (l *Log) Followed() []delivery.Range { return (*delivery.Log)(l).Followed() }

// Poll is [delivery.Log.Poll].
func (l *Log) Poll(key string) time.Duration { return (*delivery.Log)(l).Poll(key) }

// Copy is [delivery.Log.Copy].
func (l *Log) Copy() *Log { return (*Log)((*delivery.Log)(l).Copy()) }
