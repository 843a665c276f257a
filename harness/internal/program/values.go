package program

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/cluster"
)

// A probe's output may have any format. This file finds the written values in it.

var (
	// numberWord matches {n} with the rest of its word, as in 10.0.0.{n}.
	numberWord = regexp.MustCompile(`([\w.-]*)\{n\}([\w.-]*)`)
	word       = regexp.MustCompile(`[\w.-]+`)
	// scientific matches an id as Prometheus and some JSON encoders print it: 7.30000001e+08.
	scientific = regexp.MustCompile(`^\d\.\d{1,16}[eE]\+?0?8`)
)

func hasID(t cluster.Template) bool { return strings.Contains(t.Value, "{id}") }

// CheckTemplates returns an error unless the values of all keys can be told apart in a probe's output.
func CheckTemplates(templates []cluster.Template) error {
	keys := map[string]string{} // by the word around {n}
	for _, t := range templates {
		if hasID(t) {
			continue
		}
		word := numberWord.FindString(t.Value)
		if other, ok := keys[word]; ok {
			return fmt.Errorf("the values of %s and %s look alike in the probe's output: write {id} instead of {n}", other, t.Key)
		}
		keys[word] = t.Key
	}
	return nil
}

// findValue returns the value of a key in a probe's output, out of the first writes of its template; empty if there is none. The error says
// that the output is ambiguous.
func findValue(t cluster.Template, output string, writes int) (string, error) {
	if hasID(t) {
		if i := newestID(t, output, writes); i >= 0 {
			return t.Fill(i), nil
		}
		return "", nil
	}
	switch found := findCounterValues(t, output); {
	case len(found) > 1:
		return "", fmt.Errorf("the probe prints both %d and %d, and either could be the value of %s: write {id} instead of {n}, or print "+
			"only the value", found[0], found[1], t.Key)
	case len(found) == 1 && found[0] <= writes:
		return t.Fill(found[0] - 1), nil
	}
	return "", nil
}

// newestID returns the number of the latest write whose {id} is anywhere in the output, or -1.
func newestID(t cluster.Template, output string, writes int) int {
	first, newest := strconv.Itoa(t.FirstID), -1
	for at := range len(output) {
		if output[at] != first[0] {
			continue
		}
		text := output[at:min(at+len(first), len(output))]
		if len(text) > 1 && text[1] == '.' {
			text = scientific.FindString(output[at:])
		} else if !strings.HasPrefix(text, first[:3]) {
			continue
		}
		id, _ := strconv.ParseFloat(text, 64)
		if i := math.Round(id) - float64(t.FirstID); 0 <= i && i < float64(writes) {
			newest = max(newest, int(i))
		}
	}
	return newest
}

// findCounterValues returns the first two different values of {n} in the output. Each stands in the same word as in the template.
func findCounterValues(t cluster.Template, output string) (found []int) {
	around := numberWord.FindStringSubmatch(t.Value)
	for len(found) < 2 {
		at := word.FindStringIndex(output)
		if at == nil {
			break
		}
		text, prefixed := strings.CutPrefix(strings.TrimRight(output[at[0]:at[1]], "."), around[1]) // a DNS name may end in a dot
		text, suffixed := strings.CutSuffix(text, strings.TrimRight(around[2], "."))
		n, _ := strconv.Atoi(text)
		if prefixed && suffixed && 1 <= n && n <= cluster.MaxN && strconv.Itoa(n) == text && !slices.Contains(found, n) {
			found = append(found, n)
		}
		output = output[at[1]:]
	}
	return found
}
