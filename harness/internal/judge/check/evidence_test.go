package check

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestNextLookSkipsFixedWaits(t *testing.T) {
	const now, interval = 100, 10
	for name, test := range map[string]struct {
		needs []Need
		want  time.Duration
	}{
		"looks again after one interval while evidence may still arrive":   {[]Need{{Until: 200}}, 110},
		"looks again at a deadline that comes before the next interval":    {[]Need{{Until: 104}, {Until: 50}}, 104},
		"skips to the end of a fixed wait":                                 {[]Need{{Until: 200}, {Until: 150, Fixed: true}}, 150},
		"looks again after one interval if the fixed wait is already over": {[]Need{{Until: 200}, {Until: 50, Fixed: true}}, 110},
	} {
		require.Equal(t, test.want, NextLook(test.needs, now, interval), name)
	}
}
