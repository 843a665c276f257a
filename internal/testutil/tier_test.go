package testutil

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestSampleLong and TestUnavailable check nothing themselves. TestTierAndRunSelectTests runs them in a child process, and looks at which
// of them are skipped.
func TestSampleLong(t *testing.T) {
	Long(t)
	t.Run("nightly", func(t *testing.T) { Nightly(t) })
	if *sample == "nested" {
		t.Run("nested", func(t *testing.T) { Long(t) })
	}
}

func TestUnavailable(t *testing.T) { Unavailable(t, "use -other") }

func TestTierAndRunSelectTests(t *testing.T) {
	const (
		ranNone    = "SKIP: TestSampleLong "
		ranLong    = "SKIP: TestSampleLong/nightly"
		ranNightly = "PASS: TestSampleLong/nightly"
	)
	for _, c := range []struct {
		tier, args, want string
		fails            bool
	}{
		{want: ranNone},
		{tier: "quick", want: ranNone},
		{tier: "long", want: ranLong},
		{tier: "long", args: "-test.short", want: ranNone},
		{tier: "night", want: ranNightly},
		{args: "-all", want: ranNightly},
		{args: "-test.run=.", want: ranNone},
		{args: "-test.run=Sample", want: ranLong},
		{args: "-test.run=Long/night", want: ranNightly},
		{args: "-test.run=TestUnavailable", want: "not run: use -other", fails: true},
		{args: "-test.run=Unavail", want: "not run: use -other", fails: true},
		{tier: "long", args: "-sample=nested", want: "in the top-level test function", fails: true},
		{tier: "nightly", want: `STORMWATCH_TIER is "nightly": want quick, long or night`, fails: true},
	} {
		child := sampleCommand(t, "")
		child.Args = append(child.Args, strings.Fields(c.args)...)
		child.Env = append(child.Env, tierVariable+"="+c.tier)

		output, err := child.CombinedOutput()
		require.Equal(t, c.fails, err != nil, "%+v: %s", c, output)
		require.Contains(t, string(output), c.want, "%+v", c)
	}
}

// Package testutil registers flags. If a public package imported it, those flags could collide with the flags of a user's program or test.
func TestNoPublicPackageImportsTestutil(t *testing.T) {
	SkipIfShort(t)
	output, err := exec.CommandContext(t.Context(), "go", "list", "-f", "{{.ImportPath}} {{.Deps}}", "../../...").Output()
	require.NoError(t, err)

	for _, importer := range regexp.MustCompile(`(?m)^(\S+) .*/stormwatch/internal/testutil\b`).FindAllSubmatch(output, -1) {
		require.Contains(t, string(importer[1]), "/internal/")
	}
}
