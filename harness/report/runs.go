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
func Read(from io.Reader) ([]Run, error) {
	var runs []Run
	lines := json.NewDecoder(text.Reader(from))
	for {
		var r Run
		err := lines.Decode(&r)
		switch {
		case errors.Is(err, io.EOF):
			return runs, nil
		case errors.Is(err, io.ErrUnexpectedEOF):
			return runs, fmt.Errorf("run %d is truncated: its writer was killed (%w)", len(runs)+1, err)
		case err != nil:
			return runs, fmt.Errorf("run %d was not written by --record: %w", len(runs)+1, text.ExplainJSON(lines, err))
		case r.Format != Format:
			return runs, fmt.Errorf("run %d: %w", len(runs)+1, formatError(r.Format))
		}
		r.migrate()
		runs = append(runs, r)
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
