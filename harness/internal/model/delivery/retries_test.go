package delivery

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyDefaultRetriesAreRecorded(t *testing.T) {
	for name, c := range map[string]struct {
		attempts int
		interval time.Duration
		want     int
	}{
		"records all 100 retries at clientv3's default pace":                            {101, 12 * time.Millisecond, 100},
		"records only 100 retries if the manager has raised MaxUnaryRetries":            {1000, 12 * time.Millisecond, 100},
		"records only 5 of 100 retries if the manager has shortened BackoffWaitBetween": {101, 500 * time.Microsecond, 5},
	} {
		l, response := New(), new(int)
		for i := range c.attempts {
			l.Advance(time.Duration(i)*c.interval, 0, false)
			l.RecordAttempt("Range", response)
			l.RecordFailedAttempt(response)
		}
		require.Len(t, l.Retries, c.want, name)
	}
}
