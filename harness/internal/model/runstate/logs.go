package runstate

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"sync"

	"github.com/stormwatch/stormwatch/internal/redact"
)

// This file keeps the complete output of a run's programs and etcd members, without secrets, in a new [LogFolder]. It also keeps the end of
// a manager's log in memory, in a [LogTail].

// LogFolder holds the logs of one run. A nil LogFolder keeps nothing. Its methods may be called from any goroutine.
type LogFolder struct {
	path string

	mu      sync.Mutex // guards the fields below
	secrets redact.Secrets
	files   map[string]*os.File // by name; nil after Close
	err     error               // the first write that failed
}

// unsafeChars matches what does not belong in the name of a folder.
var unsafeChars = regexp.MustCompile(`^[.-]+|[^\pL\pN_.-]+`)

// maxNameLen is the length to which a folder's name is cut, in characters of up to four bytes.
const maxNameLen = 60

// CreateLogFolder makes a folder in parent for a run. If its name is taken, it adds a number.
func CreateLogFolder(parent, scenario, engine string, seed uint64, secrets redact.Secrets) (*LogFolder, error) {
	if err := os.MkdirAll(parent, 0o777); err != nil {
		return nil, fmt.Errorf("a folder for the logs: %w", err)
	}
	first := fmt.Sprintf("%.*s-seed%d", maxNameLen, unsafeChars.ReplaceAllString(scenario+"-"+engine, "_"), seed)
	for name, n := first, 2; ; name, n = fmt.Sprintf("%s.%d", first, n), n+1 {
		path := filepath.Join(parent, name)
		switch err := os.Mkdir(path, 0o700); {
		case err == nil:
			return &LogFolder{path: path, secrets: secrets, files: map[string]*os.File{}}, nil
		case !errors.Is(err, fs.ErrExist):
			return nil, fmt.Errorf("a folder for the logs: %w", err)
		}
	}
}

// Lines returns a function that appends a line to the log with this name, or nil if f is nil.
func (f *LogFolder) Lines(name string) func(line string) {
	if f == nil {
		return nil
	}
	return func(line string) { f.write(name, line) }
}

// Hide adds secrets to be masked in all later lines.
func (f *LogFolder) Hide(secrets redact.Secrets) {
	if f == nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.secrets = f.secrets.Union(secrets)
}

func (f *LogFolder) write(name, line string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	line = f.secrets.Hide(line) + "\n"
	if f.files == nil || f.err != nil {
		return
	}
	file := f.files[name]
	if file == nil {
		if file, f.err = os.OpenFile(filepath.Join(f.path, name+".log"), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600); f.err != nil {
			return
		}
		f.files[name] = file
	}
	_, f.err = file.WriteString(line)
}

// Close closes the logs, and returns an error if any is incomplete. Later lines are dropped.
func (f *LogFolder) Close() error {
	if f == nil {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, file := range f.files {
		f.err = cmp.Or(f.err, file.Close())
	}
	if f.files = nil; f.err != nil {
		return fmt.Errorf("keep the logs: %w", f.err)
	}
	return nil
}
