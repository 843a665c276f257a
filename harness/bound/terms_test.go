package bound

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTermsAddUpToTheBound(t *testing.T) {
	for name, timing := range timings() {
		b, sum := Bounds{timing}, time.Duration(0)
		for _, term := range b.Terms("T") {
			sum += term.Long
		}
		require.Equal(t, b.FailoverBound(1), sum, name)
		require.Nil(t, b.Terms("slow"))
	}
}
