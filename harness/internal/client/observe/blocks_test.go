package observe

import (
	"bufio"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// detectorWriter passes each chunk of a program's output to a BufferDetector at the time now, and keeps the first error.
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
		"reports a program that writes only when its 4 KiB buffer is full": {
			4096, func(out *bufio.Writer, i int) { _, _ = out.WriteString(view(i)) }, true,
		},
		"reports a program that writes only when its 64 KiB buffer is full": {
			65536, func(out *bufio.Writer, i int) { _, _ = out.WriteString(view(i)) }, true,
		},
		"reports a program that fills its buffer with whole lines before it writes": {8192, func(out *bufio.Writer, i int) {
			if out.Available() < len(view(i)) {
				_ = out.Flush()
			}
			_, _ = out.WriteString(view(i))
		}, true},
		"accepts a program that flushes after each line": {
			8192, func(out *bufio.Writer, i int) { _, _ = out.WriteString(view(i)); _ = out.Flush() }, false,
		},
		"accepts a program that flushes its first lines singly and later ones in batches": {8192, func(out *bufio.Writer, i int) {
			_, _ = out.WriteString(view(i))
			if i < 10 || i%50 == 0 {
				_ = out.Flush()
			}
		}, false},
		"accepts a program that flushes two lines at a time": {8192, func(out *bufio.Writer, i int) {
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
