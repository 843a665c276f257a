// Package keys reads the keys of --keys from a file or a pipe, and hands them to the command's child processes.
package keys

import (
	"bytes"
	"cmp"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/config"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/internal/memory"
	"github.com/stormwatch/stormwatch/internal/text"
)

// StandardInput is the file name that means standard input.
const StandardInput = "-"

// maxKeysFile is the size limit of --keys, in bytes. Its keys fit into etcd's default quota of 2 GB.
const maxKeysFile = 512 << 20

// Loader reads --keys once per command, since it may be a pipe. Children get the keys on their standard input, never in a file.
type Loader struct {
	command *cobra.Command // nil in a child

	mu      sync.Mutex
	loaded  *savedKeys  // nil before the first load
	encoded []byte      // loaded, for children
	piped   int         // how many bytes came from a pipe
	room    memory.Room // before the keys were read
	warning sync.Once
}

// NewLoader returns a loader that uses a command's context, standard input and standard error.
func NewLoader(command *cobra.Command) *Loader { return &Loader{command: command} }

// AddTo adds a program's keys to the workload of --write and --owns. It returns [runner.ErrInterrupted] if the command's context ends
// while it reads them.
func (l *Loader) AddTo(own *harness.Workload, p *config.Program) (*harness.Workload, error) {
	saved, err := l.load(own, p)
	if err != nil {
		return nil, err
	}
	if facts := own.Facts; len(own.Kinds) > 0 {
		own.Keys, own.Facts = saved.Values, func(values map[string]string) harness.Facts {
			all := facts(values)
			maps.DeleteFunc(all, func(s harness.Subject, _ string) bool { _, constant := saved.Values[s.Name]; return constant })
			return all
		}
	} else {
		locks := own.Things
		own = harness.Keys(saved.Values)
		own.Things = locks
	}
	cluster.SetLeasedKeys(own, slices.Collect(maps.Keys(saved.Leased)))
	return own, nil
}

// load returns a program's keys. The first call reads them, and prints a summary.
func (l *Loader) load(own *harness.Workload, p *config.Program) (*savedKeys, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.loaded != nil {
		return l.loaded, nil
	}
	file := p.Path(p.Keys)
	l.room = memory.Available()
	content, err := l.read(file)
	if err != nil {
		return nil, err
	}
	saved, err := parseKeys(content)
	if err != nil {
		return nil, fmt.Errorf(`--keys %s: %w; want the output of etcdctl get --prefix PREFIX -w json, or {"/shop/limit": "17"}`, file, err)
	}
	if IsPipe(file) {
		l.piped += saved.Size
	}
	omitted := saved.omit(own)
	fmt.Fprintln(l.command.ErrOrStderr(), saved.summary(omitted))
	l.loaded = saved
	return saved, nil
}

// IsPipe reports whether a file can be read only once.
func IsPipe(file string) bool {
	info, err := os.Stat(file)
	return file == StandardInput || runner.IsDescriptorPath(file) || err == nil && info.Mode()&os.ModeNamedPipe != 0
}

// read returns the text of a file. The writer of a pipe may be slow or missing, so read reports a long wait, and can be interrupted.
func (l *Loader) read(file string) (string, error) {
	var content string
	room := l.room.Least()
	done := make(chan error, 1)
	go func() { // an interrupt abandons it, since opening a pipe cannot be cancelled
		var err error
		content, err = readKeysFile(file, l.command.InOrStdin(), room)
		done <- err
	}()
	var slow <-chan time.Time
	if IsPipe(file) {
		slow = time.After(3 * time.Second)
	}
	for {
		select {
		case err := <-done:
			if err != nil {
				return "", fmt.Errorf("--keys %s: %w", file, err)
			}
			return content, nil
		case <-slow:
			fmt.Fprintf(l.command.ErrOrStderr(), "--keys %s: waiting for a command to write the keys to this pipe and close it\n", file)
		case <-l.command.Context().Done():
			return "", runner.ErrInterrupted
		}
	}
}

// readKeysFile reads no more than can be parsed in room bytes of memory.
func readKeysFile(file string, from io.Reader, room int64) (string, error) {
	const advice = "pipe the keys in, as in etcdctl get --prefix PREFIX -w json | COMMAND, or name a file"
	if file != StandardInput {
		opened, err := os.Open(file)
		if err != nil && runner.IsDescriptorPath(file) {
			return "", errors.New("this pipe belonged to another command; " + advice)
		} else if err != nil {
			return "", errors.Unwrap(err) // without the name
		}
		defer opened.Close()
		from = opened
	}
	if f, ok := from.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		return "", errors.New("standard input is a terminal; " + advice)
	}

	limit := int(min(maxKeysFile, room/perFileByte))
	content, err := text.ReadLimit(from, limit)
	if errors.Is(err, text.ErrTooLarge) && limit < maxKeysFile {
		return "", fmt.Errorf("%w: %s of memory is available, enough to read %d MB (the most is %d MB); %s",
			text.ErrTooLarge, gigabytes(room), limit>>20, maxKeysFile>>20, memoryHint)
	}
	if err == nil && content == "" && IsPipe(file) {
		err = errors.New("the input is empty; " + advice)
	}
	return content, err
}

// ForChild returns the standard input of a child; nil if there are no keys.
func (l *Loader) ForChild() io.Reader {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.loaded == nil {
		return nil
	}
	if l.encoded == nil {
		var b bytes.Buffer
		_ = gob.NewEncoder(&b).Encode(l.loaded) // strings and numbers always encode
		l.encoded = b.Bytes()
		debug.FreeOSMemory() // the runs need what parsing has used
	}
	return bytes.NewReader(l.encoded)
}

// Receive returns a child's loader, with the keys of [Loader.ForChild].
func Receive(from io.Reader) (*Loader, error) {
	l := &Loader{}
	if err := gob.NewDecoder(from).Decode(&l.loaded); err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("receive the keys: %w", err)
	}
	return l, nil
}

// FillTime returns how much longer a run may take because it fills its clusters: two seconds per megabyte, and one per thousand keys.
func (l *Loader) FillTime() time.Duration {
	if l == nil {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.loaded == nil {
		return 0
	}
	return time.Duration(2*(l.loaded.Size>>20)+len(l.loaded.Values)/1000) * time.Second
}

// memoryDir returns a directory in memory, and its free bytes. Only Linux has one.
var memoryDir = func() (dir string, free uint64) { return "", 0 }

// DataDir returns the directory for the data of an engine's members. People use a pipe to keep secrets off the disk, so then it is in
// memory if there is room. Otherwise it is defaultDir.
func (l *Loader) DataDir(engine runner.EngineKind, defaultDir string) string {
	if l == nil {
		return defaultDir
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.piped == 0 {
		return defaultDir
	}
	const members = 18 // three runs at once, with two clusters each
	each := 16<<20 + 4*uint64(l.piped)
	if engine != runner.Embedded {
		each += 128 << 20 // an etcd binary allocates two full log files
	}
	if dir, free := memoryDir(); free > members*each {
		return dir
	}
	l.warning.Do(func() {
		fmt.Fprintf(l.command.ErrOrStderr(),
			"warning: there is no room in /dev/shm, so etcd stores the keys in %s (TMPDIR) until a run ends\n", os.TempDir())
	})
	return defaultDir
}

// omit removes the keys that something else writes in a run. It returns their names, each with the reason.
func (s *savedKeys) omit(own *harness.Workload) (omitted []string) {
	for key := range s.Values {
		owned := func(t harness.Lock) bool { return strings.HasPrefix(key, t.Prefix) }
		var reason string
		switch {
		case slices.Contains(own.Prefixes, key):
			reason = "--write sets it"
		case s.Leased[key] && slices.ContainsFunc(own.Things, owned):
			reason = "another owner's key under --owns"
		case cluster.IsReserved(key):
			reason = "Stormwatch's own"
		default:
			continue
		}
		omitted = append(omitted, fmt.Sprintf("%.100q (%s)", key, reason))
		delete(s.Values, key)
		delete(s.Leased, key)
	}
	slices.Sort(omitted)
	return omitted
}

// summary returns one line about the keys that are loaded and omitted.
func (s *savedKeys) summary(omitted []string) string {
	line := fmt.Sprintf("loaded %d keys", len(s.Values))
	if len(s.Values) == 1 {
		line = "loaded 1 key"
	}
	empty := 0
	for _, value := range s.Values {
		if value == "" {
			empty++
		}
	}
	if empty > 0 {
		line += fmt.Sprintf(", %d with an empty value", empty)
	}
	if len(s.Leased) > 0 {
		line += fmt.Sprintf(", %d saved with a lease (deleted if in the way of a lock)", len(s.Leased))
	}
	const maxNames = 5
	names := strings.Join(omitted[:min(len(omitted), maxNames)], ", ")
	if len(omitted) > maxNames {
		names += fmt.Sprintf(" and %d more", len(omitted)-maxNames)
	}
	return line + "; left out " + cmp.Or(names, "none")
}
