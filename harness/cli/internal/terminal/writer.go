package terminal

import (
	"errors"
	"io"
	"sync/atomic"
	"syscall"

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
	To io.Writer
	// OnClosedPipe is called when the reader of a pipe has left, as head does.
	OnClosedPipe func()

	err atomic.Pointer[error]
}

func (w *StickyWriter) Write(b []byte) (int, error) {
	if err := w.Err(); err != nil {
		return 0, err
	}
	n, err := w.To.Write(b)
	if err != nil {
		w.err.Store(&err)
	}
	if errors.Is(err, syscall.EPIPE) {
		w.OnClosedPipe()
	}
	return n, err
}

// Err returns the first write error, or nil.
func (w *StickyWriter) Err() error {
	if err := w.err.Load(); err != nil {
		return *err
	}
	return nil
}

// Underlying returns the writer behind a [TextWriter] or a [StickyWriter].
func Underlying(w io.Writer) io.Writer {
	w = Unescaped(w)
	if sticky, ok := w.(*StickyWriter); ok {
		return sticky.To
	}
	return w
}
