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
		"docs/track-record/kubernetes.md", "docs/attend.md", "docs/mending.md",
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

// Released programs print or cite these links. Some of the pages only point to another.
func TestLinksOfReleasesResolve(t *testing.T) {
	const links = `any-program.md attend.md chaos-faults.md commands.md contract.md etcdtest.md failed-test.md failpoints.md file-formats.md
		fixed-clients.md game-days.md go-service.md#the-fix haproxy.md jobs.md kubernetes.md#a-stale-cache kubernetes.md#give-it-work
		kubernetes.md#how-to-fix-it kubernetes.md#work-for-the-controller lab.md mending.md nightly.md request-faults.md schedules.md
		stormwatch-test.md stormwatch-yaml.md troubleshooting.md#a-scenario-was-skipped troubleshooting.md#my-program-does-not-start
		troubleshooting.md#i-think-that-the-verdict-is-wrong verdicts.md`
	for target := range strings.FieldsSeq(links) {
		page, heading, _ := strings.Cut(target, "#")
		text := readRepoFile(t, "docs/"+page)
		if heading != "" {
			require.Contains(t, headings(text), heading, page)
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
