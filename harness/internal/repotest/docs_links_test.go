package repotest

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	anchor  = regexp.MustCompile(`<a id="([^"]+)"`)
	link    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	notSlug = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

func TestDocumentLinksResolve(t *testing.T) {
	for _, name := range pages("*.md", "docs/*.md", "docs/*/*.md", "examples/*.md", "examples/*/*.md", "scenarios/*.md", "scenarios/*/*.md",
		"deploy/*.md", "harness/report/*.md", "manager/*.md", "manager/*/*.md") {
		for _, m := range link.FindAllStringSubmatch(readRepoFile(t, name), -1) {
			path, heading, _ := strings.Cut(m[1], "#")
			if strings.Contains(path, "://") {
				continue
			}
			to := name
			if path != "" {
				to = filepath.Join(filepath.Dir(name), path)
				_, err := os.Stat(filepath.Join(root, to))
				if !assert.NoError(t, err, "%s has a link to %s", name, m[1]) {
					continue
				}
			}
			if heading != "" {
				assert.Contains(t, headings(readRepoFile(t, to)), heading, "%s has a link to %s", name, m[1])
			}
		}
	}
}

// Go code, the texts of "stormwatch explain", workflows and manifests mention documentation pages by their paths. Every page and heading
// that they mention must exist.
func TestMentionedPagesExist(t *testing.T) {
	mention := regexp.MustCompile(`\b(docs/[a-z/-]+(README)?\.(md|svg)|(deploy|examples/[a-z]+)/README\.md)(#[a-z0-9-]+)?`)
	mentions := 0
	require.NoError(t, fs.WalkDir(os.DirFS(root), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		// These folders are skipped because their files may mention made-up pages.
		if entry.IsDir() && slices.Contains([]string{".git", ".build", "testdata"}, entry.Name()) {
			return fs.SkipDir
		}
		if !slices.Contains([]string{".go", ".md", ".yaml", ".yml", ".cfg", ".mk", ".txt"}, filepath.Ext(name)) {
			return nil
		}

		for _, target := range mention.FindAllString(readRepoFile(t, name), -1) {
			mentions++
			page, heading, _ := strings.Cut(target, "#")
			if assert.FileExists(t, filepath.Join(root, page), "%s mentions it", name) && heading != "" {
				assert.Contains(t, headings(readRepoFile(t, page)), heading, "%s mentions %s", name, target)
			}
		}
		return nil
	}))
	require.Greater(t, mentions, 50)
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
