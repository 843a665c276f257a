package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/cli"
)

func TestBuiltInManagerIsNotTakenForTheUsersProgram(t *testing.T) {
	var out strings.Builder
	require.Zero(t, cli.Execute(t.Context(), catalogue(), []string{"try", "until 1s", "--brief"}, &out, &out), &out)
	require.Contains(t, out.String(), "testing the Go manager reference (for your own program, use --exec")
}
