package controller

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMissingElectionNamespaceNamesTheLine(t *testing.T) {
	missing := errors.New(`unable to start manager {"error": "unable to find leader election namespace: not running in-cluster"}`)
	require.ErrorContains(t, new(replica).ExplainStart(missing), `LeaderElectionNamespace: os.Getenv("POD_NAMESPACE"),`)

	other := errors.New("address already in use")
	require.Equal(t, other, new(replica).ExplainStart(other))
}
