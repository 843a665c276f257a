package text

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDecodeNormalizesEncodings(t *testing.T) {
	for name, saved := range map[string]string{
		"leaves plain UTF-8 unchanged":                                       "é\nb\n",
		"removes the byte order mark of UTF-8":                               "\xef\xbb\xbfé\nb\n",
		"converts UTF-8 with a byte order mark and CRLF as Notepad saves it": "\xef\xbb\xbfé\r\nb\r\n",
		"converts little-endian UTF-16 with CRLF as PowerShell saves it":     "\xff\xfe\xe9\x00\r\x00\n\x00b\x00\r\x00\n\x00",
		"converts big-endian UTF-16 to UTF-8":                                "\xfe\xff\x00\xe9\x00\n\x00b\x00\n",
		"converts CR line endings to LF":                                     "é\rb\r",
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, "é\nb\n", Decode([]byte(saved)))
			read, err := io.ReadAll(Reader(strings.NewReader(saved)))
			require.NoError(t, err)
			require.Equal(t, "é\nb\n", lineEndings.Replace(string(read)))
		})
	}
	for _, short := range []string{"", "a", "\xff"} {
		require.Equal(t, short, Decode([]byte(short)))
	}
}

// endlessReader returns an endless stream of the letter a, and counts the bytes that have been read.
type endlessReader struct{ read int }

func (e *endlessReader) Read(p []byte) (int, error) {
	e.read += len(p)
	return copy(p, bytes.Repeat([]byte("a"), len(p))), nil
}

func TestReadStopsAtSizeLimit(t *testing.T) {
	if testing.Short() { // package testutil depends on this package, so this test cannot import it
		t.Skip("-short leaves out slow tests")
	}
	from := &endlessReader{}
	_, err := Read(from)
	require.EqualError(t, err, "it is too large: want at most 16 MB of text")
	require.LessOrEqual(t, from.read, maxSize+1)
	read, err := Read(io.LimitReader(from, maxSize))
	require.NoError(t, err)
	require.Len(t, read, maxSize)
}

func TestUncommentNeedsSpaceBeforeHash(t *testing.T) {
	for line, want := range map[string]string{"a # b # c": "a", "a\t#b": "a", "# a": "", "issue#7 open": "issue#7 open"} {
		require.Equal(t, want, Uncomment(line), line)
	}
}

func TestLargeFileIsRefusedUnread(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "large"))
	require.NoError(t, err)
	defer file.Close()
	require.NoError(t, file.Truncate(maxSize+1))

	_, err = Read(file)
	require.ErrorContains(t, err, "it is too large")

	offset, err := file.Seek(0, io.SeekCurrent)
	require.NoError(t, err)
	require.Zero(t, offset)
}

func TestLargeStreamIsHeldOnlyOnce(t *testing.T) {
	stream := strings.NewReader(strings.Repeat("x", maxSize+1))

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := Read(stream)
	runtime.ReadMemStats(&after)

	require.ErrorContains(t, err, "it is too large")
	require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(maxSize*5/4))
}
