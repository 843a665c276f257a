package text

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"
)

// isInvisible reports whether a reader would overlook a character, or take it for a plain space. Such characters come with text that is
// copied from a web page or a terminal.
func isInvisible(r rune) bool {
	if ' ' <= r && r <= '~' {
		return false
	}
	return !strings.ContainsRune("\t\r\n", r) && unicode.In(r, unicode.Cc, unicode.Cf, unicode.Z)
}

// Invisible describes the first invisible character of a text, such as "a no-break space (U+00A0)". It returns "" if there is none.
func Invisible(text string) string {
	at := strings.IndexFunc(text, isInvisible)
	if at < 0 {
		return ""
	}

	r, _ := utf8.DecodeRuneInString(text[at:])
	kind := "an invisible character"
	switch {
	case strings.HasPrefix(text[at:], "\x1b["):
		return "a terminal's colour code"
	case r == '\u00a0':
		kind = "a no-break space"
	case unicode.IsControl(r):
		kind = "a control character"
	case unicode.IsSpace(r):
		kind = "an unusual space"
	}
	return fmt.Sprintf("%s (%U)", kind, r)
}

// Visible returns a text as a reader sees it: with plain spaces, and without colour codes and invisible characters.
func Visible(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case !isInvisible(r):
			return r
		case unicode.IsSpace(r):
			return ' '
		}
		return -1
	}, WithoutEscapes(text))
}

// UnmarshalJSON is [json.Unmarshal]. If an invisible character breaks the syntax, the error names it.
func UnmarshalJSON(data []byte, v any) error {
	err := json.Unmarshal(data, v)
	syntax, ok := errors.AsType[*json.SyntaxError](err)
	if !ok || syntax.Offset == 0 {
		return err
	}

	at := int(syntax.Offset) - 1
	for at > 0 && !utf8.RuneStart(data[at]) {
		at--
	}
	if r, _ := utf8.DecodeRune(data[at:]); !isInvisible(r) {
		return err
	}
	return fmt.Errorf("it has %s, which JSON does not allow there", Invisible(string(data[at:min(at+utf8.UTFMax, len(data))])))
}

// ExplainJSON improves the syntax error of a decoder: if an invisible character caused it, the result names that character. Other errors
// are returned unchanged.
func ExplainJSON(d *json.Decoder, err error) error {
	if _, ok := errors.AsType[*json.SyntaxError](err); !ok {
		return err
	}

	value, _ := io.ReadAll(d.Buffered()) // cannot fail, since the data is in memory
	return cmp.Or(UnmarshalJSON(value, new(json.RawMessage)), err)
}
