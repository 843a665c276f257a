package repotest

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

// Stormwatch is not published, so the documents must not tell the reader to download it. Only the section "Published releases" of the
// changelog may refer to a published copy.
func TestDocumentsNeedOnlyAClone(t *testing.T) {
	published := regexp.MustCompile(`stormwatch/stormwatch[\w/]*@|https://github.com/stormwatch|` +
		`go get \S*stormwatch|git clone (-\S+ )*https?:`)
	for _, pattern := range []string{
		"*.md", "docs/*.md", "docs/*/*.md", "examples/*.md", "examples/*/README.md", "scenarios/*.md", "scenarios/corpus/*.md",
		"deploy/*.md", "harness/report/*.md", "manager/*/doc.go",
	} {
		files, err := filepath.Glob(filepath.Join(root, pattern))
		require.NoError(t, err)
		require.NotEmpty(t, files, pattern)
		for _, file := range files {
			name := strings.TrimPrefix(file, root+"/")
			text, _, _ := strings.Cut(readRepoFile(t, name), "\n## Published releases\n")
			text = strings.ReplaceAll(text, "@v0.0.0", "") // the placeholder version of a module that a clone replaces
			require.Empty(t, published.FindAllString(text, -1), name)
		}
	}
}

func TestDocumentedTargetsAreDescribed(t *testing.T) {
	testutil.NeedTool(t, "make")
	testutil.NeedTool(t, "awk")
	help, code := execute(t, root, nil, "make", "help")
	require.Zero(t, code, help)
	help += readRepoFile(t, ".ci/night.mk")
	for _, target := range captures(t, "(?m)(?:^|`)make ([a-z-]+)", readRepoFile(t, "README.md")+readRepoFile(t, "CONTRIBUTING.md")) {
		require.Regexp(t, `(?m)^`+target+`(: ##)? +\w`, help)
	}
}

func TestMakeBenchIncludesTheFailoverBenchmark(t *testing.T) {
	testutil.NeedTool(t, "make")
	command, code := execute(t, root, nil, "make", "-n", "bench")
	require.Zero(t, code, command)
	require.Regexp(t, `-bench \. .*\./scenarios\b`, command)
}

// Stormwatch depends on internals of etcd and Go through linknames, unexported fields and patched files of the runtime. The upgrade guides
// in SEAMS.md must name each of these.
func TestUpgradeGuidesListInternalDependencies(t *testing.T) {
	guides := captures(t, `(?s)## Moving to the next etcd(.*)`, readRepoFile(t, seamsPage))[0]
	names := captures(t, `(?m)^//go:linkname \w+ \S+\.(\w+)$`, goSource(t))
	names = append(names, captures(t, `(?m)^\t\tfile: +"(\S+)",$`, readRepoFile(t, "internal/gobuild/edits.go"))...)
	for _, path := range captures(t, `Field\[.*\]\("[a-z ]+", [\w*.]+, (".*")\)`, nonTestSource(t, "virtual", "embedded", "inprocess")) {
		names = append(names, strings.NewReplacer(`", "`, ".", `"`, "").Replace(path))
	}
	for _, name := range names {
		require.Contains(t, guides, "`"+name+"`")
	}
}

// nonTestSource returns the source of packages of the harness, without their tests.
func nonTestSource(t *testing.T, packages ...string) string {
	t.Helper()
	var source strings.Builder
	for _, name := range packages {
		files, err := filepath.Glob(filepath.Join(root, "harness", name, "*.go"))
		require.NoError(t, err)
		for _, file := range files {
			if !strings.HasSuffix(file, "_test.go") {
				source.WriteString(readRepoFile(t, strings.TrimPrefix(file, root)))
			}
		}
	}
	return source.String()
}

// make test-newest-deps runs the tests that SEAMS.md names. If one of those tests were renamed, the target would silently stop running it.
func TestContributingNamesExistingTests(t *testing.T) {
	declared := captures(t, `(?m)^func (Test\w+)\(`, goSource(t))
	for _, name := range captures(t, "`(Test\\w+)`", readRepoFile(t, "CONTRIBUTING.md")+readRepoFile(t, seamsPage)) {
		require.True(t, slices.Contains(declared, name), "there is no %s", name)
	}
}
