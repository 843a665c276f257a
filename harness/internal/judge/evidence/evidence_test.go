package evidence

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
		"evidence may come":           {[]Need{{Until: 200}}, 110},
		"the deadline is nearer":      {[]Need{{Until: 104}, {Until: 50}}, 104},
		"nothing can end it earlier":  {[]Need{{Until: 200}, {Until: 150, Fixed: true}}, 150},
		"the fixed wait is long over": {[]Need{{Until: 200}, {Until: 50, Fixed: true}}, 110},
	} {
		require.Equal(t, test.want, NextLook(test.needs, now, interval), name)
	}
}
