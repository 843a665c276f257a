// Package format formats keys, values, tables and untrusted text for people to read, in reports, transcripts and errors. Begin reading at
// [Value], which shortens long values. Machine-readable output keeps the whole value.
package format

import (
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// Value formats a key or a value on one line, quoted if it has unprintable characters. Long text loses its middle, since the part that
// changes is often at the end.
func Value(text string) string { return shorten(text, 100, 40) }

// Error is like Value for an error or a line of program output, but shows more of it.
func Error(text string) string { return shorten(text, 400, 100) }

// shorten cuts the middle out of text that is longer than first+last bytes.
func shorten(text string, first, last int) string {
	if len(text) <= first+last {
		return quoteUnprintable(text)
	}
	head, tail := first, len(text)-last
	for head > first-utf8.UTFMax && !utf8.RuneStart(text[head]) { // do not cut inside a UTF-8 character
		head--
	}
	for tail < len(text)-last+utf8.UTFMax && !utf8.RuneStart(text[tail]) {
		tail++
	}
	return fmt.Sprintf("%s … %s (%d bytes)", quoteUnprintable(text[:head]), quoteUnprintable(text[tail:]), len(text))
}

func quoteUnprintable(text string) string {
	if !utf8.ValidString(text) || strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return strconv.Quote(text)
	}
	return text
}

// Plural returns a number with the right form of a noun.
func Plural(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}

// Ms returns a duration in milliseconds, to the microsecond. A negative duration means "never", and becomes -1.
func Ms(d time.Duration) float64 {
	if d < 0 {
		return -1
	}
	return float64(d.Round(time.Microsecond).Microseconds()) / 1000
}

// Manager returns "the manager NAME", for use in a sentence. A name that already ends in "manager", as those of many Kubernetes controllers
// do, is returned unchanged.
func Manager(name string) string {
	if strings.HasSuffix(name, "manager") {
		return name
	}
	return "the manager " + name
}

// BoundName returns the name of a bound for people to read. Saved files call the default failover bound T.
func BoundName(saved string) string {
	if saved == "T" || strings.HasSuffix(saved, ", T") {
		return strings.TrimSuffix(saved, "T") + "failover bound"
	}
	return saved
}

// Seconds formats milliseconds as seconds, with three decimals.
func Seconds(ms float64) string { return fmt.Sprintf("%.3fs", ms/1000) }

// Recovery formats a cell of the column RECOVERY from milliseconds. It returns "-" if bound is zero, because nothing was measured. A
// negative took means that the client did not recover, and the cell then says how long the run waited, as in ">30.000s".
func Recovery(took, waited, bound float64) string {
	switch {
	case bound <= 0:
		return "-"
	case took < 0:
		return ">" + Seconds(max(waited, bound))
	}
	return Seconds(took)
}
