package workspace

import (
	"embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"text/template"
)

//go:embed skeleton/*
var skeletonFiles embed.FS

// unwritten matches the statement with which a skeleton's function asks to be written. Users have committed such files, so it must keep
// matching those of earlier releases.
var unwritten = regexp.MustCompile(`\n\treturn (?:nil, )*errors\.New\("write the function (run|start) in stormwatch/main\.go`)

// skeleton has the values for the templates of a new folder.
type skeleton struct {
	Service string // the service's module path
	Kind    Kind
	Config  string // the file and line at which the service configures its etcd client, or ""
}

// Title returns the kind as it appears in the names of package contract.
func (s skeleton) Title() string { return strings.ToUpper(string(s.Kind[:1])) + string(s.Kind[1:]) }

// Arguments returns the adapter's functions, as package contract takes them.
func (s skeleton) Arguments() string {
	if s.Kind == Cache {
		return "entry, start"
	}
	return "start"
}

// task returns what the user has to write.
func (s skeleton) task() string {
	switch s.Kind {
	case Watcher:
		return "write the function run, which starts your etcd code, and list its keys"
	case Cache:
		return "write the function start, which starts your cache, and adjust the function entry"
	}
	return "write the function start, which starts your " + string(s.Kind)
}

// adapterFiles are the files that depend on the kind.
var adapterFiles = []string{"main.go", "main_test.go"}

func (s skeleton) write(dir string, names ...string) (err error) {
	for _, name := range names {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte(s.file(name)), 0o644))
	}
	return err
}

func (s skeleton) file(name string) string {
	var content strings.Builder
	// The templates are embedded, and a test executes them all, so this cannot fail.
	_ = template.Must(template.ParseFS(skeletonFiles, "skeleton/"+name+".txt")).Execute(&content, s)
	return content.String()
}

// configLine matches the comment that names a line of the service, which may have moved since.
var configLine = regexp.MustCompile(`\t// Your service sets them in .*\n`)

// checkUnedited returns an error unless the adapter in dir is just as Init would write it for one of the kinds.
func (s skeleton) checkUnedited(dir string) error {
	for _, name := range adapterFiles {
		content, _ := os.ReadFile(filepath.Join(dir, name)) // a missing file has nothing to lose
		isOfKind := func(kind string) bool {
			s.Kind = Kind(kind)
			return configLine.ReplaceAllString(s.file(name), "") == configLine.ReplaceAllString(string(content), "")
		}
		if len(content) > 0 && !slices.ContainsFunc(Kinds(), isOfKind) {
			return fmt.Errorf("--kind would replace stormwatch/%s, which has been edited: move that file away first", name)
		}
	}
	return nil
}
