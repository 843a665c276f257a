package observe

import (
	"bytes"
	"fmt"
	"time"
)

// BufferDetector detects a program that does not flush its output. Such a program's lines arrive many at a time when its buffer is full,
// and never singly.
type BufferDetector struct {
	last    time.Time // the time of the previous read
	blocks  int
	flushes bool // a read has returned exactly one line
}

// NewBufferDetector returns a detector for a program that starts now.
func NewBufferDetector(now time.Time) *BufferDetector { return &BufferDetector{last: now} }

// minBlockSize is the smallest common output buffer, 4096 bytes, minus one line. maxLinesAtOnce is how many lines may arrive together from
// a program that does flush, since it may print one for each cluster.
const (
	minBlockSize   = 3500
	maxLinesAtOnce = 3
)

// Read processes one chunk of output. It returns an error if the program seems to buffer its output for longer than calm, the steady-state
// staleness limit.
func (b *BufferDetector) Read(now time.Time, read []byte, calm time.Duration) error {
	silent, lines := now.Sub(b.last), bytes.Count(read, []byte("\n"))
	b.last = now
	b.flushes = b.flushes || lines == 1 && bytes.HasSuffix(read, []byte("\n"))
	if silent <= calm || lines <= maxLinesAtOnce || len(read) < minBlockSize {
		return nil
	}
	if b.blocks++; b.flushes || b.blocks < 2 { // the first block may be startup output
		return nil
	}
	return fmt.Errorf("the program's lines arrive in blocks, the last %d at once after %v without any: it must "+
		"flush each line that it prints",
		lines, silent.Round(time.Millisecond))
}
