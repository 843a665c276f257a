package delivery

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
)

func TestKeyReplacesOnlyOneOfItsKind(t *testing.T) {
	for _, c := range []struct {
		lost, next string
		want       []string
	}{
		{"/nodes/7", "/nodes/8", []string{"/nodes/8"}},
		{"/lock/7", "/lock/8", []string{"/lock/8"}},
		{"/nodes/7", "/lock/8", []string{"/lock/8", "/nodes/7"}},
		{"/lock/node", "/lock/8", []string{"/lock/8", "/lock/node"}},
		{"/lock/7", "/nodes/8", []string{"/lock/7", "/nodes/8"}},
	} {
		l := New()
		l.Locks = []Range{queueOf([]byte("/lock"))}
		keep := func(key string, lease int64) {
			l.recordGrant(lease, 10)
			l.recordPut(key, lease, nil)
			l.recordRenewal(lease, 10)
		}

		l.Advance(time.Second, 0, true)
		keep(c.lost, 7)
		l.Advance(time.Minute, 1, false)
		keep(c.next, 8)

		outage := disruption.Spans{{From: 2 * time.Second, To: time.Minute}}
		require.Equal(t, c.want, l.RequiredKeys(outage), "%s after %s", c.next, c.lost)
	}
}
