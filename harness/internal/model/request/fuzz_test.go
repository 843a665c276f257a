package request

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// FuzzPrintedKindHitsItsRequest checks that the kind in a trial's rerun command selects the request that it was made from.
func FuzzPrintedKindHitsItsRequest(f *testing.F) {
	for _, key := range []string{
		"/shop/limit", "/pods/10.0.0.1/694d7a3b2c1f", "/a b;c,(d)#%*", "/магазин/цена", "\x00\xff", strings.Repeat("/long", 30),
	} {
		f.Add([]byte(key), []byte(nil))
		f.Add([]byte(key), []byte{0})
	}

	f.Fuzz(func(t *testing.T, key, end []byte) {
		r, ok := Of(&pb.RangeRequest{Key: key, RangeEnd: end})
		require.True(t, ok)

		text := r.Kind.String()
		require.False(t, strings.ContainsAny(text, " \t\r\n;,()#'\""), "%q would break a schedule", text)

		parsed, err := Parse(text, Read)
		require.NoError(t, err)
		require.True(t, parsed.Includes(r.Kind), "%s does not include %s", parsed, text)
	})
}
