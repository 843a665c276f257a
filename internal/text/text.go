// Package text reads text as people save it: Notepad and spreadsheets put a byte-order mark before it, and PowerShell writes UTF-16.
package text

import (
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// maxSize is the maximum size of a text that is read into memory. The longest runnable schedule is two million bytes.
const maxSize = 16 << 20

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
	saved, err := io.ReadAll(io.LimitReader(from, int64(limit)+1))
	if err != nil {
		return "", err
	}
	if len(saved) > limit {
		return "", fmt.Errorf("it is too large: want at most %d MB of text", limit>>20)
	}
	read := Decode(saved)
	if strings.ContainsRune(read, 0) {
		return "", errors.New("it is not text: it contains NUL bytes")
	}
	return read, nil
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

var comment = regexp.MustCompile(`(^|\s)#.*`)

// Uncomment returns a line without its comment, which begins with # at the start of the line or after a space.
func Uncomment(line string) string { return comment.ReplaceAllString(line, "") }
