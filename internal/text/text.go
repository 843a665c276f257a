// Package text reads text as people save and paste it. For example, Notepad and spreadsheets put a byte-order mark before it, and
// PowerShell writes UTF-16. Begin reading at [ReadFile].
package text

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// maxSize is the maximum size of a text that is read into memory. The longest runnable schedule is two million bytes.
const maxSize = 16 << 20

// ErrTooLarge means that a text exceeds its size limit.
var ErrTooLarge = errors.New("it is too large")

// ReadFile reads a text from a file as [Read] does. The error names the file.
func ReadFile(name string) (string, error) {
	file, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer file.Close()
	read, err := Read(file)
	if _, named := errors.AsType[*os.PathError](err); err != nil && !named {
		err = fmt.Errorf("%s: %w", name, err)
	}
	return read, err
}

// Read reads and decodes human-readable text. It returns an error for binary data or more than 16 MB, and reads no further than that.
func Read(from io.Reader) (string, error) { return ReadLimit(from, maxSize) }

// ReadLimit is [Read] with another limit, in bytes.
func ReadLimit(from io.Reader, limit int) (string, error) {
	saved, err := readAll(from, limit)
	if err != nil {
		return "", err
	}
	read := Decode(saved)
	if strings.ContainsRune(read, 0) {
		return "", errors.New("it is not text: it contains NUL bytes")
	}
	return read, nil
}

// readAll reads at most limit bytes. It refuses a larger file unread, and a longer stream without copying what it has read.
func readAll(from io.Reader, limit int) ([]byte, error) {
	tooLarge := fmt.Errorf("%w: want at most %d MB of text", ErrTooLarge, limit>>20)
	if file, ok := from.(*os.File); ok {
		if info, err := file.Stat(); err == nil && info.Size() > int64(limit) {
			return nil, tooLarge
		}
	}

	var chunks [][]byte
	for left := limit + 1; left > 0; {
		chunk := make([]byte, min(left, 64<<10))
		n, err := io.ReadFull(from, chunk)
		chunks = append(chunks, chunk[:n])
		left -= n

		switch {
		case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
			return bytes.Join(chunks, nil), nil
		case err != nil:
			return nil, err
		}
	}

	return nil, tooLarge
}

// Decode returns text as UTF-8, with \n line endings and no byte-order mark. Input without a mark is assumed to be UTF-8.
func Decode(saved []byte) string {
	decoded, _, _ := transform.Bytes(decoder(), saved) // invalid input becomes U+FFFD instead of an error
	return lineEndings.Replace(string(decoded))
}

// lineEndings converts Windows and classic Mac line endings.
var lineEndings = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// Reader is a streaming [Decode], for large files. It leaves line endings unchanged.
func Reader(from io.Reader) io.Reader { return transform.NewReader(from, decoder()) }

func decoder() transform.Transformer { return unicode.BOMOverride(transform.Nop) }
