package wire

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWebSocketScannerHandlesAnyChunkSize(t *testing.T) {
	medium, long := strings.Repeat("m", 256), strings.Repeat("l", 1<<16)
	stream := slices.Concat(
		[]byte{0x01, 0x85, 1, 2, 3, 4, 'h' ^ 1, 'e' ^ 2, 'l' ^ 3, 'l' ^ 4, 'o' ^ 1}, // a masked first fragment
		[]byte{0x89, 1, '?'}, // a ping
		[]byte{0x80, 126, 1, 0}, []byte(medium),
		[]byte{0x82, 127, 0, 0, 0, 0, 0, 1, 0, 0}, []byte(long),
	)
	for _, size := range []int{1, 7, len(stream)} {
		var found []string
		s := payloadScanner{onData: func(b []byte) { found = append(found, string(b)) }}
		for piece := range slices.Chunk(stream, size) {
			s.scan(piece)
		}
		require.Equal(t, []string{"hello", medium, long}, found)
	}
}
