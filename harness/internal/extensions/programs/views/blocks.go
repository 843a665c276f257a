package views

import (
	"bytes"
	"fmt"
	"time"
)

// BufferDetector notices a program that does not flush its lines. They arrive when its buffer is full, many at once, and never one alone.
type BufferDetector struct {
	last    time.Time // the time of the previous read
	blocks  int
	flushes bool // a line has come alone
}

// NewBufferDetector returns a detector for a program that starts now.
func NewBufferDetector(now time.Time) *BufferDetector { return &BufferDetector{last: now} }

// The smallest common buffer (4096 bytes minus a line), and how many lines a flushing program may print at once: one per cluster.
const (
	minBlockSize   = 3500
	maxLinesAtOnce = 3
)

// Read processes one chunk of output. It returns an error if buffering makes the program's views older than calm.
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
