package apiserver

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/internal/text"
)

// crd is a custom resource definition, and the file that it is from.
type crd struct{ file, document string }

var (
	// documentSeparator separates the documents of a YAML file, and crdPattern matches custom resource definitions.
	documentSeparator = regexp.MustCompile(`(?m)^---.*$`)
	crdPattern        = regexp.MustCompile(`(?m)^\s*"?kind"?\s*:\s*"?CustomResourceDefinition\b`)
	// templateAction matches a line that begins with {{, as in a Helm template. Indented braces do not count, since they may be part of a
	// description.
	templateAction = regexp.MustCompile(`(?m)^\{\{`)
)

const helmHint = "render a Helm chart first: helm template CHART --include-crds --output-dir DIR, then use --crds DIR"

// CRDFiles returns the readable files with custom resource definitions in a folder and its subfolders.
func CRDFiles(folder string) []string {
	files, _ := manifests(folder, map[string]bool{}) // Start reads the folder again, and reports any error

	return slices.DeleteFunc(files, func(file string) bool {
		content, err := text.ReadFile(file)
		return err != nil || !crdPattern.MatchString(content)
	})
}

// readCRDs returns the custom resource definitions in a folder and its subfolders. It is an error if there is none.
func readCRDs(folder string) (crds []crd, err error) {
	files, err := manifests(folder, map[string]bool{})
	if err != nil {
		return nil, fmt.Errorf("custom resource definitions: %w", err)
	}
	for _, file := range files {
		content, err := text.ReadFile(file)
		if err != nil {
			return nil, fmt.Errorf("custom resource definitions: %s: %w", file, err)
		}
		for _, document := range documentSeparator.Split(content, -1) {
			if !crdPattern.MatchString(document) {
				continue
			}
			if templateAction.MatchString(document) {
				return nil, fmt.Errorf("custom resource definitions: %s is a template; %s", file, helmHint)
			}
			crds = append(crds, crd{file, document})
		}
	}
	if len(crds) > 0 {
		return crds, nil
	}
	hint := "a kubebuilder project has them in config/crd/bases"
	if slices.ContainsFunc(files, func(file string) bool { return filepath.Base(file) == "Chart.yaml" }) {
		hint = helmHint
	}
	return nil, fmt.Errorf("there is no custom resource definition in %s; %s", folder, hint)
}

// manifests returns the YAML and JSON files at or below a path. It follows symbolic links, but not to a path that it has visited.
func manifests(path string, visited map[string]bool) (files []string, err error) {
	if slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(path))) {
		files = []string{path}
	}
	info, err := os.Stat(path)
	// Below the top folder, ignore a broken link. If it is named like a manifest, it is returned, and reading it will report the error.
	if err != nil && len(visited) > 0 {
		return files, nil
	}
	if err != nil || !info.IsDir() {
		return files, err
	}
	target, err := filepath.Abs(path)
	if err == nil {
		target, err = filepath.EvalSymlinks(target)
	}
	if err != nil || visited[target] {
		return nil, err
	}
	visited[target], files = true, nil
	entries, err := os.ReadDir(path)
	for _, entry := range entries {
		below, err := manifests(filepath.Join(path, entry.Name()), visited)
		if err != nil {
			return nil, err
		}
		files = append(files, below...)
	}
	return files, err
}

// createCRDs creates custom resource definitions, and blocks until each resource is served.
func (s *Server) createCRDs(ctx context.Context, crds []crd) error {
	for _, c := range crds {
		err := s.create(ctx, crdPath, c.document)
		if _, rejected := errors.AsType[statusError](err); rejected && strings.Contains(c.document, "{{") {
			err = fmt.Errorf("%w; if it is a template, %s", err, helmHint)
		}
		if err != nil {
			return fmt.Errorf("custom resource definitions: %s: %w", c.file, err)
		}
	}
	return s.awaitCRDs(ctx)
}
