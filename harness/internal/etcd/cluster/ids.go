package cluster

import (
	"math"
	"regexp"
	"strconv"
	"strings"
)

// scientific matches an id as Prometheus and some JSON encoders print it: 7.30000001e+08.
var scientific = regexp.MustCompile(`^\d\.\d{1,16}[eE]\+?0?8`)

// IDMatch is an occurrence of a template's {id} number in a text. Write is the index of the write that had this id, and Start and End are
// byte offsets.
type IDMatch struct{ Write, Start, End int }

// HasID reports whether the values of a template have an {id}.
func HasID(t Template) bool { return strings.Contains(t.Value, "{id}") }

// FindIDs returns all occurrences in text of the ids of the template's writes number 0 to writes-1, in the order in which they appear.
func FindIDs(t Template, text string, writes int) (found []IDMatch) {
	first := strconv.Itoa(t.FirstID)
	for at := range len(text) {
		if text[at] != first[0] {
			continue
		}
		number := text[at:min(at+len(first), len(text))]
		if len(number) > 1 && number[1] == '.' {
			number = scientific.FindString(text[at:])
		} else if !strings.HasPrefix(number, first[:3]) {
			continue
		}
		id, _ := strconv.ParseFloat(number, 64)
		if i := math.Round(id) - float64(t.FirstID); 0 <= i && i < float64(writes) {
			found = append(found, IDMatch{int(i), at, at + len(number)})
		}
	}
	return found
}

// NewestID returns the number of the latest write that [FindIDs] finds, or -1.
func NewestID(t Template, text string, writes int) int {
	newest := -1
	for _, id := range FindIDs(t, text, writes) {
		newest = max(newest, id.Write)
	}
	return newest
}

// baseValue returns the workload value from which a manager's value was derived, judging by the newest {id} in it. It returns "" if the
// value contains no id.
func baseValue(w *Workload, t Template, value string) string {
	if i := NewestID(t, value, idsPerKey); HasID(t) && i >= 0 {
		return RecordedValue(w, t.Fill(i))
	}
	return ""
}
