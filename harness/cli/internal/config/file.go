package config

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/stormwatch/stormwatch/internal/suggest"
	"github.com/stormwatch/stormwatch/internal/text"
)

// maxSize is the size limit of a file in bytes, before and after its aliases are expanded.
const maxSize = 1 << 20

// File is the content of a stormwatch.yaml.
type File struct {
	Program Program
	// Warnings name the lines that may not mean what their author expects.
	Warnings []string

	within          []string
	known, workload string
	lines           map[string]int // the line number of each key
}

// testOptions returns the keys that describe how to test the program, and not the program itself. Their flags are defined by the commands.
func (f *File) testOptions() []option {
	return []option{{name: "within", value: &f.within}, {name: "known", value: &f.known}, {name: "workload", value: &f.workload}}
}

func (f *File) options() []option { return append(f.Program.options(), f.testOptions()...) }

// Keys returns the keys that a file may have.
func Keys() (keys []string) {
	for _, o := range new(File).options() {
		keys = append(keys, o.name)
	}
	return keys
}

// Read reads a file. An error names the file, the line and the key, and never shows a value, which may be a secret.
func Read(name string) (*File, error) {
	content, err := readText(name)
	if pathError, ok := errors.AsType[*os.PathError](err); ok {
		err = pathError.Err
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	f := &File{Program: Program{File: name}, lines: map[string]int{}}
	if dir := filepath.Dir(name); dir != "." {
		f.Program.Dir = dir
	}
	if err := f.decode(content); err != nil {
		return nil, fmt.Errorf("%s:%w", name, blameInvisible(content, err))
	}
	f.known = f.Program.Path(f.known)
	return f, nil
}

func readText(name string) (string, error) {
	info, err := os.Stat(name) // before Open, which could block on a pipe
	switch {
	case err != nil:
		return "", err
	case info.IsDir():
		return "", fmt.Errorf("it is a folder: want a file, such as %s", filepath.Join(name, DefaultFile))
	case !info.Mode().IsRegular():
		return "", errors.New("it is a pipe or a device: want a regular file")
	}
	file, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer file.Close()
	return text.ReadLimit(file, maxSize)
}

// lineError returns an error that begins with a line number.
func lineError(line int, format string, args ...any) error {
	return fmt.Errorf("%d: %w", line, fmt.Errorf(format, args...))
}

// printableKey matches a key that is safe to print. Other text may include a value, as in PASSWORD:hunter2.
var printableKey = regexp.MustCompile(`^[\w.-]{1,60}$`)

func (f *File) decode(content string) error {
	const want = "want keys and values, such as exec: ./shop --etcd {alpha}"
	content, converted := toUTF8(content)
	content = asVersion11(content)
	d := &decoder{lines: slices.Collect(strings.Lines(content + "\n"))}
	if converted > 0 {
		d.warn(converted, "the line is not UTF-8, so it is read as Windows-1252; save the file as UTF-8")
	}
	documents, err := parse(content)
	switch {
	case err != nil:
		return syntaxError(content, err)
	case len(documents) == 0:
		return lineError(1, "the file is empty; %s", want)
	case len(documents) > 1:
		return lineError(documents[1].Line, "a second document begins here; want one program per file")
	}
	root := documents[0].Content[0]
	if root.Kind != yaml.MappingNode {
		return lineError(root.Line, "%s, with a space after the colon", want)
	}
	entries, err := d.entries(root, 0)
	if err != nil {
		return err
	}
	options := f.options()
	for _, e := range entries {
		key, line := e.key.Value, e.key.Line
		i := slices.IndexFunc(options, func(o option) bool { return o.name == key })
		switch {
		// As in Docker Compose, a key that begins with x- is ignored, so that users have a place to define anchors.
		case strings.HasPrefix(key, "x-"):
			continue
		case !printableKey.MatchString(key):
			return lineError(line, "this is not a key; %s", want)
		case composeKeys[key] != "":
			return lineError(line, "%s is a key of Compose; %s", key, composeKeys[key])
		case i < 0:
			return lineError(line, "%w", suggest.Unknown("key", key, Keys()))
		case f.lines[key] > 0:
			return lineError(line, "%s: the key is already on line %d", key, f.lines[key])
		}
		f.lines[key] = line
		if err := d.decode(options[i], e.value); err != nil {
			return err
		}
	}
	d.warnAboutInvisible()
	for _, warning := range d.warnings {
		f.Warnings = append(f.Warnings, f.Program.File+":"+warning)
	}
	return nil
}

// composeKeys holds advice for keys that users may copy from a Docker Compose file, but that stormwatch.yaml does not have.
var composeKeys = map[string]string{
	"command":           "use exec",
	"entrypoint":        "use exec",
	"environment":       "use env",
	"env_file":          "use env, or read the file in exec, as in exec: set -a; . ./.env; ./shop",
	"working_dir":       "the program runs in this file's folder, so begin exec with cd",
	"healthcheck":       "use probe, with the command as its value",
	"stop_grace_period": "use stop-within",
	"image":             "use exec, with the command that starts the program",
	"services":          "this file describes one program, so put exec and the other keys at the top level",
	"version":           "remove it",
}

// Known returns the path of the file of known failures, or "".
func (f *File) Known() string { return f.known }

// HasProgram reports whether the file describes a program. It returns false if the file has only the keys within, known and workload.
func (f *File) HasProgram() bool {
	return slices.ContainsFunc(f.Program.options(), func(o option) bool { return f.lines[o.name] > 0 })
}

// SetFlags gives the flags that describe the test, such as --within, their values from the file. It skips those that the command lacks,
// and those that the user gave.
func (f *File) SetFlags(flags *pflag.FlagSet) error {
	for _, o := range f.testOptions() {
		flag := flags.Lookup(o.name)
		if flag == nil || flag.Changed {
			continue
		}
		for _, value := range o.values() {
			if err := flag.Value.Set(value); err != nil {
				return fmt.Errorf("%s:%d: %s: %w", f.Program.File, f.lines[o.name], o.name, err)
			}
		}
	}
	return nil
}

// UnusedKeys returns the file's keys that [File.SetFlags] skips because the command lacks their flags.
func (f *File) UnusedKeys(flags *pflag.FlagSet) (keys []string) {
	for _, o := range f.testOptions() {
		if f.lines[o.name] > 0 && flags.Lookup(o.name) == nil {
			keys = append(keys, o.name)
		}
	}

	return keys
}

// Override returns a copy of p that takes from over each setting whose flag was given. A list replaces p's whole list, while --env replaces
// only the variables that it names. Relative paths in over start from the current folder.
func (p Program) Override(over Program, given func(flag string) bool) (Program, error) {
	for _, o := range over.options() {
		if args := o.args(); given(o.name) && len(args) > 0 {
			p.Overrides = append(p.Overrides, args...)
		} else if given(o.name) {
			p.Overrides = append(p.Overrides, o.zeroArg())
		}
	}
	if p.Dir != "" {
		for _, path := range []*string{&over.Keys, &over.APIServer, &over.CRDs} {
			if *path == "" || *path == "-" {
				continue
			}
			var err error
			if *path, err = filepath.Abs(*path); err != nil {
				return p, err
			}
		}
	}
	if len(p.Env) > 0 {
		env := maps.Clone(p.Env)
		maps.Copy(env, over.Env)
		over.Env = env
	}
	from := over.options()
	for i, o := range p.options() {
		if given(o.name) {
			reflect.ValueOf(o.value).Elem().Set(reflect.ValueOf(from[i].value).Elem())
		}
	}
	return p, nil
}

// Path converts a path that is relative to p.Dir into one that works from the current folder. It returns "", "-" (standard input) and
// absolute paths unchanged.
func (p Program) Path(path string) string {
	if p.Dir == "" || path == "" || path == "-" || filepath.IsAbs(path) {
		return path
	}
	return strings.TrimSuffix(p.Dir, "/") + "/" + path // Join would resolve ".." wrongly if Dir is a symbolic link
}
