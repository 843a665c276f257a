package record

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
)

func TestRequestRowDescribesTheResult(t *testing.T) {
	for want, q := range map[string]delivery.Request{
		"ok (× 5, every 1s)":               {Count: 5, At: time.Second, Last: 5 * time.Second},
		"leader changed, after 8.8s":       {Count: 1, First: "leader changed", Result: "leader changed", Took: 8788 * time.Millisecond},
		"revision 3 … revision 9 (× 2)":    {Count: 2, First: "revision 3", Result: "revision 9"},
		"no response until the run ended":  {Count: 1, Done: delivery.Never},
		"still waiting when the run ended": {Count: 1, Done: delivery.Never, Blocks: true},
	} {
		require.Equal(t, want, Empty().RequestRow(q).Result)
	}
}

func TestRequestRowQuotesUnprintableKeys(t *testing.T) {
	row := Empty().RequestRow(delivery.Request{Method: "Put", Key: "/a\r\n# b\x1b[2J\xff"})
	require.Equal(t, `Put "/a\r\n# b\x1b[2J\xff"`, row.Request)
}
