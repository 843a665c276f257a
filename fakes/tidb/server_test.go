package tidb

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
)

// Some managers publish a view after each event of a transaction. So the transaction of a restarted server must order its writes such that
// no intermediate view shows the server's info from before its crash.
func TestRestartedServerNeverShowsOldInfo(t *testing.T) {
	server := harness.Subject{Kind: Backend, Name: "10.0.0.1:4000"}
	info, _ := serverKeys(server.Name)
	left := map[string]string{info: infoJSON(server.Name, 1)}
	_, ops := newInstance(server.Name).Announce(2, 0)
	for _, op := range ops {
		left[string(op.KeyBytes())] = string(op.ValueBytes())
		require.NotEqual(t, "1", facts(left)[server])
	}
	require.Equal(t, "2", facts(left)[server])
}
