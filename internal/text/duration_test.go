package text

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestParseDurationAcceptsSpelledUnits(t *testing.T) {
	for typed, want := range map[string]time.Duration{
		"1m30s": 90 * time.Second, "30 s": 30 * time.Second, "30S": 30 * time.Second, "1.5 secs": 1500 * time.Millisecond,
		"16min": 16 * time.Minute, "2 Minutes": 2 * time.Minute, "1min30s": 90 * time.Second, "1 hour": time.Hour,
		"250 ms": 250 * time.Millisecond, "5 milliseconds": 5 * time.Millisecond, "3 µs": 3 * time.Microsecond,
	} {
		got, err := ParseDuration(typed)
		require.NoError(t, err, typed)
		require.Equal(t, want, got, typed)
	}
}

func TestParseDurationRefusesAmbiguousText(t *testing.T) {
	for _, typed := range []string{"", "30", "s", "1m 30s", "1 30s", "2 months", "1,5s", "5 ss"} {
		_, err := ParseDuration(typed)
		require.Error(t, err, typed)
	}
}
