package terminal

import (
	"io"

	"github.com/stormwatch/stormwatch/internal/format"
)

// TextWriter escapes control sequences in the text written to it. Commands print through it, because their output quotes programs, keys and
// files, and such text must not be able to control a terminal or a CI system.
type TextWriter struct{ To io.Writer }

func (w TextWriter) Write(b []byte) (int, error) {
	if _, err := io.WriteString(w.To, format.Text(string(b))); err != nil {
		return 0, err
	}
	return len(b), nil
}

// JSONWriter is like TextWriter, but escapes in a way that keeps JSON valid.
type JSONWriter struct{ To io.Writer }

func (w JSONWriter) Write(b []byte) (int, error) {
	if _, err := w.To.Write(format.JSON(b)); err != nil {
		return 0, err
	}
	return len(b), nil
}

// Unescaped returns the writer behind a TextWriter, for output that does its own escaping.
func Unescaped(w io.Writer) io.Writer {
	if text, ok := w.(TextWriter); ok {
		return text.To
	}
	return w
}

// StickyWriter is the writer that a command prints to. It remembers the first write error, so that callers need not check each
// write, and writes nothing after it.
type StickyWriter struct {
	To  io.Writer
	Err error
}

func (w *StickyWriter) Write(b []byte) (int, error) {
	if w.Err != nil {
		return 0, w.Err
	}
	n, err := w.To.Write(b)
	w.Err = err
	return n, err
}
