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

// tasks returns what the user has to write.
func (s skeleton) tasks() string {
	if s.Config == "" {
		return s.task()
	}
	return s.task() + ".\n     If your code is handed a client, also write the function Client, which applies the settings in " + s.Config
}

// task returns what the user has to write for the kind.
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
var configLine = regexp.MustCompile(`\t?// Your service sets them in .*\n`)

// The skeleton of a service without a clientv3.Config has recommendedSettings. Users have committed skeletons that have commentedSettings
// in their place.
const (
	recommendedSettings = `	// These settings add a keepalive and a cap on the backoff, which clientv3 lacks by default. If
	// your service configures its own client, assign a function that applies those settings instead.
	c.Client = harness.RecommendedSettings
`
	commentedSettings = `	// The client that your code receives has a keepalive and a cap on its backoff, which clientv3
	// lacks by default. To test your service's own settings instead, set them here.
	// c.Client = func(config *clientv3.Config) {}
`
)

// RecommendedSettings returns the lines that choose the recommended settings.
func (skeleton) RecommendedSettings() string { return recommendedSettings }

// checkUnedited returns an error unless the adapter in dir is just as Init would write it for one of the kinds.
func (s skeleton) checkUnedited(dir string) error {
	for _, name := range adapterFiles {
		content, _ := os.ReadFile(filepath.Join(dir, name)) // a missing file has nothing to lose
		text := configLine.ReplaceAllString(string(content), "")
		text = strings.Replace(text, commentedSettings, recommendedSettings, 1)
		// The service may have gained or lost its clientv3.Config since the file was written.
		s.Config = "any"
		if strings.Contains(text, recommendedSettings) {
			s.Config = ""
		}
		isOfKind := func(kind string) bool {
			s.Kind = Kind(kind)
			return configLine.ReplaceAllString(s.file(name), "") == text
		}
		if len(content) > 0 && !slices.ContainsFunc(Kinds(), isOfKind) {
			return fmt.Errorf("--kind would replace stormwatch/%s, which has been edited: move that file away first", name)
		}
	}
	return nil
}
