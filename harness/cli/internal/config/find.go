package config

import (
	"os"
	"path/filepath"
	"regexp"
)

// DefaultFile is the usual name of the file that commands look for in the current folder.
const DefaultFile = "stormwatch.yaml"

// FilesIn returns the paths of stormwatch.yaml and stormwatch.yml in a folder, if they exist. Commands use the first. A broken link counts,
// so that it is reported.
func FilesIn(dir string) (paths []string) {
	for _, name := range []string{DefaultFile, "stormwatch.yml"} {
		if _, err := os.Lstat(filepath.Join(dir, name)); err == nil {
			paths = append(paths, filepath.Join(dir, name))
		}
	}
	return paths
}

// similarName matches names such as Stormwatch.YAML, .stormwatch.yml, stormwatch.ci.yaml and stormwatch.yaml.txt.
var similarName = regexp.MustCompile(`(?i)^\.?storm[-_]?watch([-_. ].*)?\.ya?ml(\.txt)?\s*$`)

// NearbyFile returns a file that the user may expect commands to find, or "": one with a similar name, or one in a parent folder.
func NearbyFile() string {
	entries, _ := os.ReadDir(".") // errors are ignored, since the result is only a hint
	for _, e := range entries {
		if similarName.MatchString(e.Name()) {
			return e.Name()
		}
	}
	dir, _ := filepath.Abs(".")
	for dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
		if paths := FilesIn(dir); len(paths) > 0 {
			return paths[0]
		}
	}
	return ""
}
