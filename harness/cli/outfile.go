package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/terminal"
	"github.com/stormwatch/stormwatch/internal/atomicfile"
)

// outFile is an output file named by a flag.
type outFile struct {
	*atomicfile.File
	flag string
	// interrupt stops the command. It may be nil.
	interrupt func()
}

// Write interrupts the command if the file is a pipe whose reader has left.
func (f *outFile) Write(b []byte) (int, error) {
	n, err := f.File.Write(b)
	if errors.Is(err, syscall.EPIPE) && f.interrupt != nil {
		f.interrupt()
	}
	return n, err
}

// finish closes the file.
func (f *outFile) finish() error {
	if err := f.Close(); err != nil {
		return incompleteError{fmt.Errorf("write the %s file: %w", f.flag, err)}
	}
	return nil
}

// outputs are the files that one command writes to.
type outputs struct {
	files []*outFile
	// inputs are the files that the command reads, and which it therefore must not write to.
	inputs []string
	stdin  fs.FileInfo // nil if standard input is not a file
	// newDirs are the directories that makeDir has created, the innermost first.
	newDirs   []string
	interrupt func()                 // see outFile
	stdout    *terminal.StickyWriter // may be nil
}

// newOutputs returns an empty set of output files for a command. It will refuse to open any of inputs, or any file from commandInputs.
func newOutputs(cmd *cobra.Command, inputs ...string) outputs {
	o := outputs{inputs: append(commandInputs(cmd), inputs...), stdin: statStdin(cmd)}
	if stdout, ok := terminal.Unescaped(cmd.OutOrStdout()).(*terminal.StickyWriter); ok {
		o.stdout, o.interrupt = stdout, stdout.OnClosedPipe
	}
	return o
}

// makeDir creates a directory and its parents. The close method later removes the new directories that are still empty.
func (o *outputs) makeDir(dir string) error {
	for path := filepath.Clean(dir); path != filepath.Dir(path); path = filepath.Dir(path) {
		if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
			o.newDirs = append(o.newDirs, path)
		}
	}

	return os.MkdirAll(dir, 0o755)
}

// open opens the file that a flag names. It returns a usage error if the file cannot be opened, another flag names it too, or the command
// reads it.
func (o *outputs) open(flag, name string) (*outFile, error) {
	file, err := atomicfile.Open(name)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", flag, err)
	}
	f := &outFile{file, flag, o.interrupt}
	if err := o.checkConflict(f); err != nil {
		return nil, errors.Join(err, f.finish())
	}
	o.files = append(o.files, f)
	return f, nil
}

// checkConflict returns an error if a file is already an input or an output, also of another command.
func (o *outputs) checkConflict(f *outFile) error {
	for _, other := range o.files {
		if f.Same(other.Stat()) {
			return fmt.Errorf("%s and %s name the same file, %s", other.flag, f.flag, f.Name())
		}
	}
	for _, name := range o.inputs {
		if read, err := os.Stat(name); err == nil && f.Same(read) {
			return fmt.Errorf("%s: %s is a file that the command reads; name another file", f.flag, f.Name())
		}
	}
	if f.Same(o.stdin) {
		return fmt.Errorf("%s: %s is a file that the command reads as standard input; name another file", f.flag, f.Name())
	}
	if err := f.Lock(); err != nil {
		return fmt.Errorf("%s: %w", f.flag, err)
	}
	return nil
}

// close closes all files, and adds any errors to the command's error.
func (o *outputs) close(err *error) {
	for _, f := range o.files {
		*err = errors.Join(*err, f.finish())
	}
	for _, dir := range o.newDirs {
		_ = os.Remove(dir) // Remove deletes only an empty directory, which is the intent
	}
}

// jsonOutput is the output of --json. It is nil without that flag.
type jsonOutput struct{ io.Writer }

// write writes an object as one line.
func (o *jsonOutput) write(object any) error { return o.encode(object, "") }

// writeIndented writes an object as indented JSON, for commands whose output is a single object.
func (o *jsonOutput) writeIndented(object any) error { return o.encode(object, "  ") }

func (o *jsonOutput) encode(object any, indent string) error {
	if o == nil {
		return nil
	}
	to := json.NewEncoder(o)
	to.SetIndent("", indent)
	if err := to.Encode(object); err != nil {
		return incompleteError{fmt.Errorf("write the results: %w", err)}
	}
	return nil
}

// withSchedule returns a copy of a result for --json, with the text of its schedule added. It must not change r itself, because the other
// outputs treat any result that has a schedule as a trial.
func withSchedule(r *harness.Result, schedule string) *harness.Result {
	line := *r
	line.Schedule = schedule
	return &line
}

// openJSON opens the output of --json. It also returns the writer for the human-readable output, which is standard error if the JSON goes
// to standard output.
func (o *outputs) openJSON(c *cobra.Command, name string) (results *jsonOutput, out io.Writer, err error) {
	switch name {
	case "":
		return nil, c.OutOrStdout(), nil
	case "-":
		return &jsonOutput{terminal.JSONWriter{To: terminal.Unescaped(c.OutOrStdout())}}, c.ErrOrStderr(), nil
	}
	f, err := o.open("--json", name)
	if err != nil {
		return nil, nil, err
	}
	f.Lines = true
	return &jsonOutput{f}, c.OutOrStdout(), nil
}
