package observe

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRevisionMayBeQuoted(t *testing.T) {
	for _, revision := range []string{`7`, `"7"`} {
		v, err := ReadReport(strings.NewReader(`{"clusters": [{"cluster": "alpha", "revision": ` + revision + `, "owns": ["night"]}]}`))
		require.NoError(t, err)
		require.Equal(t, []ClusterReport{{Cluster: "alpha", Revision: 7, Owns: []string{"night"}}}, v.Clusters)
	}
}

func TestLogLineWithClustersIsNoView(t *testing.T) {
	for _, clusters := range []string{`3`, `"alpha"`, `["alpha"]`, `{"alpha": {}}`, `[]`, `null`, `[null]`, `[[]]`, `true`} {
		require.False(t, IsReport(`{"level": "info", "clusters": `+clusters+`}`), clusters)
	}
	require.False(t, IsReport(`{"format": "/tmp/stormwatch-run-000000/layout"}`))
	for _, valid := range []string{`{"clusters": []}`, `{"clusters": null}`, `{"clusters": [{"cluster": "alpha"}]}`} {
		require.True(t, IsReport(valid), valid)
	}
	for _, malformed := range []string{
		`{"clusters": [{"clutser": "alpha"}]}`, `{"clusters": [{}], "at": 1}`, `{"format": "stormwatch.view/1", "clusters": 3}`,
		`{"format": "stormwatch.view/2"}`,
	} {
		require.True(t, IsReport(malformed), malformed)
		_, err := ReadReport(strings.NewReader(malformed))
		require.Error(t, err, malformed)
	}
}
