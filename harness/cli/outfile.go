package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness/internal/whole"
)

// outFile is an output file named by a flag.
type outFile struct {
	*whole.File
	flag string
}

// end closes the file.
func (f *outFile) end() error {
	if err := f.Close(); err != nil {
		return unfinished{fmt.Errorf("write the %s file: %w", f.flag, err)}
	}
	return nil
}

// outputs are the files that one command writes to. Its zero value has none.
type outputs struct {
	files []*outFile
	// reads are the files that the command reads, and which it therefore must not write to.
	reads []string
}

// open opens the file that a flag names. It returns a usage error if the file cannot be opened, another flag names it too, or the command
// reads it.
func (o *outputs) open(flag, name string) (*outFile, error) {
	file, err := whole.Open(name)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", flag, err)
	}
	f := &outFile{file, flag}
	if err := o.refuse(f); err != nil {
		return nil, errors.Join(err, f.end())
	}
	o.files = append(o.files, f)
	return f, nil
}

// refuse returns an error if a file is already an input or an output.
func (o *outputs) refuse(f *outFile) error {
	for _, other := range o.files {
		if f.Same(other.Stat()) {
			return fmt.Errorf("%s and %s name the same file, %s", other.flag, f.flag, f.Name())
		}
	}
	for _, name := range o.reads {
		if read, err := os.Stat(name); err == nil && f.Same(read) {
			return fmt.Errorf("%s: %s is a file that the command reads", f.flag, f.Name())
		}
	}
	return nil
}

// end closes all files, and adds any errors to the command's error.
func (o *outputs) end(err *error) {
	for _, f := range o.files {
		*err = errors.Join(*err, f.end())
	}
}

// objects is the output of --json. It is nil without that flag.
type objects struct{ io.Writer }

// write writes an object as one line.
func (o *objects) write(object any) error { return o.encode(object, "") }

// writeWhole writes the only object, indented for readability.
func (o *objects) writeWhole(object any) error { return o.encode(object, "  ") }

func (o *objects) encode(object any, indent string) error {
	if o == nil {
		return nil
	}
	to := json.NewEncoder(o)
	to.SetIndent("", indent)
	if err := to.Encode(object); err != nil {
		return unfinished{fmt.Errorf("write the results: %w", err)}
	}
	return nil
}

// results opens the output of --json. out is where the table goes.
func (o *outputs) results(c *cobra.Command, name string) (results *objects, out io.Writer, err error) {
	switch name {
	case "":
		return nil, c.OutOrStdout(), nil
	case "-":
		return &objects{jsonWriter{unescaped(c.OutOrStdout())}}, c.ErrOrStderr(), nil
	}
	f, err := o.open("--json", name)
	if err != nil {
		return nil, nil, err
	}
	f.Lines = true
	return &objects{f}, c.OutOrStdout(), nil
}
