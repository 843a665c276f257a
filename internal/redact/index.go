package redact

import (
	"encoding/base64"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	textutil "github.com/stormwatch/stormwatch/internal/text"
)

// span is the start and the end of a secret in a text.
type span [2]int

// index finds any of a large number of secrets in a text. A search's time depends on the length of the text, and hardly on the number of
// secrets.
type index struct {
	sorted   []string
	starts   map[string]bool // the first startLen bytes of each secret, which rule out most positions in a text
	startLen int
	// If these are set, a secret counts only as a whole word. They report whether the byte before or after it continues the word.
	joinsBefore, joinsAfter func(byte) bool
}

// pieceLength is the size of the pieces in which a long secret is indexed. It bounds the cost of a comparison.
const pieceLength = 256

// newIndex indexes secrets, none of which is empty.
func newIndex(secrets []string) *index {
	x := &index{sorted: make([]string, 0, len(secrets)), starts: map[string]bool{}, startLen: minSecretLen}
	for _, secret := range secrets {
		x.startLen = min(x.startLen, len(secret))
		for ; len(secret) > pieceLength; secret = secret[min(pieceLength, len(secret)-pieceLength):] {
			x.sorted = append(x.sorted, secret[:pieceLength])
		}
		x.sorted = append(x.sorted, secret)
	}
	slices.Sort(x.sorted)
	x.sorted = slices.Compact(x.sorted)
	for _, secret := range x.sorted {
		x.starts[secret[:x.startLen]] = true
	}
	return x
}

// longestPrefix returns the length of the longest secret that text begins with, or 0.
func (idx *index) longestPrefix(text string) int {
	for len(text) >= idx.startLen && idx.starts[text[:idx.startLen]] {
		i, equal := slices.BinarySearch(idx.sorted, text)
		if equal {
			return len(text)
		}
		if i == 0 {
			break
		}
		// Any secret that is a prefix of text is also a prefix of the entry that sorts just before text. So shorten text to what it has in
		// common with that entry, and search again.
		before, common := idx.sorted[i-1], 0
		for common < len(before) && before[common] == text[common] {
			common++
		}
		text = text[:common]
	}
	return 0
}

func (idx *index) needsWholeWord() bool { return idx.joinsBefore != nil }

// isBounded reports whether a secret that was found in a text is a whole word, or does not have to be one.
func (idx *index) isBounded(text string, at span) bool {
	if !idx.needsWholeWord() {
		return true
	}
	beginsWord := at[0] == 0 || !idx.joinsBefore(text[at[0]-1])
	endsWord := at[1] == len(text) || !idx.joinsAfter(text[at[1]])
	return beginsWord && endsWord
}

// maxEncodings is how many nested encodings are undone, as for a JSON value in base64 in a JSON log.
const maxEncodings = 3

var base64Word = regexp.MustCompile(`[A-Za-z0-9+/_-]{6,}={0,2}`)

var standardBase64 = strings.NewReplacer("-", "+", "_", "/", "=", "").Replace

// find returns the positions of the secrets in a text, under at most the given number of encodings. They may overlap.
func (idx *index) find(text string, encodings int) (spans []span) {
	if len(idx.sorted) == 0 {
		return nil
	}
	for i := range len(text) {
		if n := idx.longestPrefix(text[i:]); n > 0 && idx.isBounded(text, span{i, i + n}) {
			spans = append(spans, span{i, i + n})
		}
	}
	if encodings == 0 {
		return spans
	}
	findIn := func(plain string, offsets []int) {
		if len(plain) < len(text) {
			for _, at := range idx.find(plain, encodings-1) {
				spans = append(spans, span{offsets[at[0]], offsets[at[1]]})
			}
		}
	}
	findIn(unescape(text, '\\'))
	findIn(unescape(text, '%'))
	findIn(withoutColours(text))
	for _, at := range base64Word.FindAllStringIndex(text, -1) {
		word := standardBase64(text[at[0]:at[1]])
		for skip := range 4 { // the encoded text may begin anywhere in the word
			plain, _ := base64.RawStdEncoding.DecodeString(word[skip:]) // after an error, plain has what was decoded so far
			// Any word decodes to some bytes, which may contain a short secret by chance.
			if idx.needsWholeWord() && !utf8.Valid(plain) {
				continue
			}
			if len(idx.find(string(plain), encodings-1)) > 0 {
				spans = append(spans, span{at[0], at[1]})
				break
			}
		}
	}
	return spans
}

// withoutColours is like unescape for a terminal's escape sequences, which may highlight a part of a secret.
func withoutColours(text string) (plain string, offsets []int) {
	escapes := textutil.Escapes(text)
	if escapes == nil {
		return text, nil
	}
	var out []byte
	from := 0
	for _, at := range append(escapes, []int{len(text), len(text)}) {
		for i := from; i < at[0]; i++ {
			out, offsets = append(out, text[i]), append(offsets, i)
		}
		from = at[1]
	}
	return string(out), append(offsets, len(text))
}

// unescape undoes the escapes that begin with mark: a backslash in JSON and string literals, a percent sign in URLs. offsets has the
// position in text of each byte of plain, and of its end.
func unescape(text string, mark byte) (plain string, offsets []int) {
	if strings.IndexByte(text, mark) < 0 {
		return text, nil
	}
	var out []byte
	for i := 0; i < len(text); {
		decoded, n := text[i:i+1], 1
		if text[i] == mark {
			decoded, n = unescapeFirst(text[i:])
		}
		for range len(decoded) {
			offsets = append(offsets, i)
		}
		out, i = append(out, decoded...), i+n
	}
	return string(out), append(offsets, len(text))
}

// unescapeFirst decodes the escape that text begins with and returns its length. If there is none, it returns the first byte.
func unescapeFirst(text string) (decoded string, n int) {
	hex := func(prefix string, at, digits int) (uint64, bool) {
		if len(text) < at+len(prefix)+digits || !strings.HasPrefix(text[at:], prefix) {
			return 0, false
		}
		v, err := strconv.ParseUint(text[at+len(prefix):][:digits], 16, 16)
		return v, err == nil
	}
	if b, ok := hex("%", 0, 2); ok {
		return string([]byte{byte(b)}), 3
	}
	if text[0] != '\\' || len(text) == 1 {
		return text[:1], 1
	}
	if high, ok := hex(`\u`, 0, 4); ok && utf16.IsSurrogate(rune(high)) {
		if low, ok := hex(`\u`, 6, 4); ok {
			return string(utf16.DecodeRune(rune(high), rune(low))), 12
		}
	}
	if strings.IndexByte(`/'"`, text[1]) >= 0 {
		return text[1:2], 2
	}
	r, multibyte, rest, err := strconv.UnquoteChar(text, 0)
	switch {
	case err != nil:
		return text[:1], 1
	case multibyte || r < utf8.RuneSelf:
		return string(r), len(text) - len(rest)
	}
	return string([]byte{byte(r)}), len(text) - len(rest)
}

// mergeSpans sorts spans, and joins those that overlap or touch.
func mergeSpans(all []span) (spans []span) {
	slices.SortFunc(all, func(a, b span) int { return a[0] - b[0] })
	for _, at := range all {
		if last := len(spans) - 1; last >= 0 && at[0] <= spans[last][1] {
			spans[last][1] = max(spans[last][1], at[1])
			continue
		}
		spans = append(spans, at)
	}
	return spans
}

// mask returns text[from:to] with Hidden in place of the spans, which are merged.
func mask(text string, from, to int, spans []span) string {
	var out strings.Builder
	for _, at := range spans {
		if at[1] > from && at[0] < to {
			out.WriteString(text[from:max(from, at[0])] + Hidden)
			from = min(at[1], to)
		}
	}
	return out.String() + text[from:to]
}
