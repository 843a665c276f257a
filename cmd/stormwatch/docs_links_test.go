package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	anchor  = regexp.MustCompile(`<a id="([^"]+)"`)
	link    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	notSlug = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

func TestDocumentLinksResolve(t *testing.T) {
	for _, name := range append([]string{
		"docs/track-record.md", "CHANGELOG.md", "examples/wild/README.md", "examples/programs/README.md",
		"docs/incidents.md", "examples/kubernetes/README.md", fixesPage, "examples/README.md", "examples/bugs/README.md",
		"docs/track-record/go-libraries.md", "docs/track-record/other-programs.md", "docs/track-record/patroni.md",
		"docs/track-record/kubernetes.md",
	}, documents...) {
		for _, m := range link.FindAllStringSubmatch(readRepoFile(t, name), -1) {
			path, heading, _ := strings.Cut(m[1], "#")
			if strings.Contains(path, "://") {
				continue
			}
			to := name
			if path != "" {
				to = filepath.Join(filepath.Dir(name), path)
				_, err := os.Stat(filepath.Join(root, to))
				require.NoError(t, err, "%s has a link to %s", name, m[1])
			}
			if heading != "" {
				require.Contains(t, headings(readRepoFile(t, to)), heading, "%s has a link to %s", name, m[1])
			}
		}
	}
}

func readRepoFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, name))
	require.NoError(t, err)
	return string(text)
}

// headings returns the anchors of a page.
func headings(text string) []string {
	var list []string
	for line := range strings.Lines(text) {
		if m := anchor.FindStringSubmatch(line); m != nil {
			list = append(list, m[1])
		}
		if heading := strings.TrimLeft(line, "#"); heading != line {
			slug := notSlug.ReplaceAllString(strings.ToLower(strings.TrimSpace(heading)), "")
			list = append(list, strings.ReplaceAll(slug, " ", "-"))
		}
	}
	return list
}
