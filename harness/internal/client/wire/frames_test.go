package wire

import (
	"bytes"
	"io"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/net/http2"
)

// scanFrames feeds all to a frameScanner in pieces of size bytes, and returns the HTTP/2 frames that the scanner finds.
func scanFrames(t *testing.T, all []byte, skip, size int) (found []frame) {
	t.Helper()
	s := frameScanner{skip: skip, onFrame: func(f frame) { found = append(found, f) }}
	for len(all) > 0 {
		n := min(size, len(all))
		s.scan(all[:n])
		all = all[n:]
	}
	return found
}

// sampleFrames returns a sequence of encoded HTTP/2 frames: SETTINGS, HEADERS, DATA, RST_STREAM, GOAWAY and PING.
func sampleFrames(t *testing.T) []byte {
	t.Helper()
	var b bytes.Buffer
	f := http2.NewFramer(&b, nil)
	require.NoError(t, f.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: 1 << 20}))
	require.NoError(t, f.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: []byte("headers"), EndHeaders: true}))
	require.NoError(t, f.WriteData(1, true, bytes.Repeat([]byte{7}, 1000)))
	require.NoError(t, f.WriteRSTStream(3, http2.ErrCodeCancel))
	require.NoError(t, f.WriteGoAway(5, http2.ErrCodeEnhanceYourCalm, []byte("too_many_pings")))
	require.NoError(t, f.WritePing(true, [8]byte{}))
	return b.Bytes()
}

func TestScannerHandlesAnyChunkSize(t *testing.T) {
	want := []frame{
		{kind: settingsFrame},
		{kind: headersFrame, flags: 0x4, stream: 1},
		{kind: dataFrame, flags: endStream, stream: 1},
		{kind: resetFrame, stream: 3},
		{kind: goAwayFrame, code: enhanceYourCalm},
		{kind: 0x6, flags: 0x1},
	}
	all := sampleFrames(t)
	for _, size := range []int{1, 2, 7, 9, 10, 64, len(all)} {
		require.Equal(t, want, scanFrames(t, all, 0, size), "in pieces of %d", size)
		require.Equal(t, want, scanFrames(t, append([]byte(preface), all...), len(preface), size), "behind the preface, in pieces of %d",
			size)
	}
}

func TestScannerIgnoresEncryptedData(t *testing.T) {
	random := make([]byte, 4096)
	_, err := io.ReadFull(bytes.NewReader(append([]byte{0x16, 0x03, 0x03}, make([]byte, 4093)...)), random)
	require.NoError(t, err)
	require.Empty(t, scanFrames(t, append(random, sampleFrames(t)...), 0, 100))
	wrongStream := append([]byte{}, sampleFrames(t)...)
	wrongStream[8] = 1
	require.Empty(t, scanFrames(t, wrongStream, 0, 100))
}
