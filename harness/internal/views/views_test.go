package views

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRevisionMayBeQuoted(t *testing.T) {
	for _, revision := range []string{`7`, `"7"`} {
		v, err := Read(strings.NewReader(`{"clusters": [{"cluster": "alpha", "revision": ` + revision + `, "owns": ["night"]}]}`))
		require.NoError(t, err)
		require.Equal(t, []Cluster{{Cluster: "alpha", Revision: 7, Owns: []string{"night"}}}, v.Clusters)
	}
}
