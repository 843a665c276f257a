package report

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/stormwatch/stormwatch/internal/text"
)

// Write writes a run as one line of JSON.
func Write(w io.Writer, r Run) error {
	if err := json.NewEncoder(w).Encode(r); err != nil {
		return fmt.Errorf("write the run of %s with %s: %w", r.Scenario, r.Manager, err)
	}
	return nil
}

// Read reads runs that [Write] has written. At an invalid entry, it returns the runs so far and an error with the entry's number. If
// the last entry is incomplete, that error wraps [io.ErrUnexpectedEOF].
func Read(from io.Reader) (runs []Run, err error) {
	err = ReadEach(from, func(r Run) { runs = append(runs, r) })
	return runs, err
}

// ReadEach is like [Read], but passes each run to a function instead of keeping it.
func ReadEach(from io.Reader, each func(Run)) error {
	lines := json.NewDecoder(text.Reader(from))
	for number := 1; ; number++ {
		var r Run
		err := lines.Decode(&r)
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case errors.Is(err, io.ErrUnexpectedEOF):
			return fmt.Errorf("run %d is truncated: its writer was killed (%w)", number, err)
		case err != nil:
			return fmt.Errorf("run %d was not written by --record: %w", number, text.ExplainJSON(lines, err))
		case r.Format != Format:
			return fmt.Errorf("run %d: %w", number, formatError(r.Format))
		}
		r.migrate()
		each(r)
	}
}

// formatError returns the error for a line in a different format.
func formatError(format string) error {
	switch {
	case format == "":
		return fmt.Errorf("it has no format, want %q: it may come from --json instead of --record", Format)
	case strings.HasPrefix(format, "stormwatch.run/"):
		return fmt.Errorf("its format is %.100q, but this program reads %q: it may come from a later version", format, Format)
	}
	return fmt.Errorf("its format is %.100q, want %q", format, Format)
}
