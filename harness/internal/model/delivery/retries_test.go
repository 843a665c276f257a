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
		"the default pace with three members": {101, 12 * time.Millisecond, 100},
		"a larger MaxUnaryRetries":            {1000, 12 * time.Millisecond, 100},
		"a shorter BackoffWaitBetween":        {101, 500 * time.Microsecond, 5},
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
