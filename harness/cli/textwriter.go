package cli

import (
	"io"

	"github.com/stormwatch/stormwatch/internal/format"
)

// textWriter is what commands print to. Their output quotes programs, keys and files, which must not control a terminal or a CI system.
type textWriter struct{ to io.Writer }

func (w textWriter) Write(b []byte) (int, error) {
	if _, err := io.WriteString(w.to, format.Text(string(b))); err != nil {
		return 0, err
	}
	return len(b), nil
}

// jsonWriter is a textWriter for JSON.
type jsonWriter struct{ to io.Writer }

func (w jsonWriter) Write(b []byte) (int, error) {
	if _, err := w.to.Write(format.JSON(b)); err != nil {
		return 0, err
	}
	return len(b), nil
}

// unescaped returns the writer behind a textWriter, for output that does its own escaping.
func unescaped(w io.Writer) io.Writer {
	if text, ok := w.(textWriter); ok {
		return text.to
	}
	return w
}
