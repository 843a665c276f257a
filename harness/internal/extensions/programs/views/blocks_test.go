package views

import (
	"bufio"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// detectorWriter are the chunks of a program's output, by second.
type detectorWriter struct {
	blocks *BufferDetector
	now    time.Time
	err    error
}

func (w *detectorWriter) Write(b []byte) (int, error) {
	if err := w.blocks.Read(w.now, b, time.Second); w.err == nil {
		w.err = err
	}
	return len(b), nil
}

func TestUnflushedOutputIsDetected(t *testing.T) {
	const views = 3000
	view := func(i int) string {
		return fmt.Sprintf(`{"clusters": [{"cluster": "alpha", "revision": %d, "keys": {"/a": "%s"}}]}`+"\n", i, strings.Repeat("x", i%50))
	}
	for name, test := range map[string]struct {
		buffer int
		write  func(out *bufio.Writer, i int)
		blocks bool
	}{
		"a C program":     {4096, func(out *bufio.Writer, i int) { _, _ = out.WriteString(view(i)) }, true},
		"a larger buffer": {65536, func(out *bufio.Writer, i int) { _, _ = out.WriteString(view(i)) }, true},
		"whole lines only": {8192, func(out *bufio.Writer, i int) {
			if out.Available() < len(view(i)) {
				_ = out.Flush()
			}
			_, _ = out.WriteString(view(i))
		}, true},
		"one that flushes": {8192, func(out *bufio.Writer, i int) { _, _ = out.WriteString(view(i)); _ = out.Flush() }, false},
		"one that flushes, with much output after a pause": {8192, func(out *bufio.Writer, i int) {
			_, _ = out.WriteString(view(i))
			if i < 10 || i%50 == 0 {
				_ = out.Flush()
			}
		}, false},
		"one that flushes the lines of two clusters at once": {8192, func(out *bufio.Writer, i int) {
			_, _ = out.WriteString(strings.Repeat("x", 3000) + "\n" + view(i))
			_ = out.Flush()
		}, false},
	} {
		start := time.Unix(0, 0)
		r := &detectorWriter{blocks: NewBufferDetector(start), now: start}
		out := bufio.NewWriterSize(r, test.buffer)
		for i := range views {
			r.now = r.now.Add(200 * time.Millisecond)
			test.write(out, i)
		}
		if test.blocks {
			require.ErrorContains(t, r.err, "it must flush each line", name)
		} else {
			require.NoError(t, r.err, name)
		}
	}
}
