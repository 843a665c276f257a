package schedule_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/schedule"
)

func TestTrialPrintsAsItParses(t *testing.T) {
	s, err := schedule.Parse("trial startup; RefuseRequest(alpha, 1, Put:/orders/12345)")
	require.NoError(t, err)
	require.Equal(t, "cluster alpha 1; trial startup; 0s RefuseRequest(alpha, 1, Put:/orders/*)", s.Line())
	again, err := schedule.Parse(s.Line())
	require.NoError(t, err)
	require.Equal(t, s, again)
}

func TestTrialErrorsSayWhatIsRight(t *testing.T) {
	for text, want := range map[string]string{
		"trial; LoseLease(alpha)":                           "want: trial startup, or trial running",
		"trial later; LoseLease(alpha)":                     "want trial startup, or trial running",
		"trial running":                                     "a trial has one fault",
		"trial running; HangDisk(alpha/m1)":                 "that ends by itself",
		"trial running; 3s LoseLease(alpha)":                "without a time",
		"trial running; LoseLease(alpha); until 1m":         "remove watch and until",
		"trial running; StallRead(alpha, 1, Put:/shop/max)": "it cannot hit a Put, only PartialRange, Range, TxnRange",

		"trial startup; LoseLease(alpha); StallRead(alpha, 1, Range)":     "for two, write trial running",
		"trial running; StallRead(alpha, 1, Range); LoseLease(alpha)":     "must be one of LoseLease, EndWatch, CompactWatch",
		"trial running; LoseLease(alpha); Compact(alpha)":                 "the second fault must be one of RefuseRequest",
		"trial running; LoseLease(alpha); Compact(alpha); Compact(alpha)": "the trial has 3 faults",
	} {
		_, err := schedule.Parse(text)
		require.ErrorContains(t, err, want, text)
	}
}
