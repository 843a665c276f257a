package cli

import (
	"bytes"
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/internal/gobuild"
)

func TestFailedReplayBuildWarnsWithCause(t *testing.T) {
	if gobuild.IsReplayBuild() {
		t.Skip("this is a replay build, which needs no other")
	}
	var out bytes.Buffer
	path := replayBinary(t.Context(), &out, "")
	require.Empty(t, path)
	require.Contains(t, out.String(), "warning: no replay build, so a seed may not replay exactly: a test binary cannot rebuild itself")
}

func TestInterruptedReplayBuildIsSilent(t *testing.T) {
	if gobuild.IsReplayBuild() {
		t.Skip("this is a replay build, which needs no other")
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var out bytes.Buffer
	require.Empty(t, replayBinary(ctx, &out, ""))
	require.Empty(t, out.String())
}

func TestPlainRunsMakeNoReplayBuild(t *testing.T) {
	var out bytes.Buffer
	for _, e := range []runner.Engine{{Kind: runner.Virtual}, {Kind: runner.Embedded}} {
		p := plainFlag{plain: e.Kind == runner.Virtual}
		w := p.worker(t.Context(), catalogue(), []runner.Engine{e}, &out)
		require.Empty(t, w.Binary)
		require.Empty(t, out.String(), e)
	}
}
