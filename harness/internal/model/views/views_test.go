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

func TestLogLineWithClustersIsNoView(t *testing.T) {
	for _, clusters := range []string{`3`, `"alpha"`, `["alpha"]`, `{"alpha": {}}`, `[]`, `null`, `[null]`, `[[]]`, `true`} {
		require.False(t, IsView(`{"level": "info", "clusters": `+clusters+`}`), clusters)
	}
	require.False(t, IsView(`{"format": "/tmp/stormwatch-run-000000/layout"}`))
	for _, valid := range []string{`{"clusters": []}`, `{"clusters": null}`, `{"clusters": [{"cluster": "alpha"}]}`} {
		require.True(t, IsView(valid), valid)
	}
	for _, malformed := range []string{
		`{"clusters": [{"clutser": "alpha"}]}`, `{"clusters": [{}], "at": 1}`, `{"format": "stormwatch.view/1", "clusters": 3}`,
		`{"format": "stormwatch.view/2"}`,
	} {
		require.True(t, IsView(malformed), malformed)
		_, err := Read(strings.NewReader(malformed))
		require.Error(t, err, malformed)
	}
}
