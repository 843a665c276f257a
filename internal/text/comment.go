package text

import "unicode"

// Uncomment returns a line without its comment, which begins with # at the start of the line or after a space of any kind.
func Uncomment(line string) string {
	previous := 0
	afterSpace := true
	for i, r := range line {
		if r == '#' && afterSpace {
			return line[:previous]
		}
		previous = i
		afterSpace = unicode.IsSpace(r)
	}
	return line
}
