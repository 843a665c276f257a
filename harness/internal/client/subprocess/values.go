package subprocess

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
)

// A probe's output may have any format. This file finds the written values in it.

var (
	// numberWord matches {n} with the rest of its word, as in 10.0.0.{n}.
	numberWord = regexp.MustCompile(`([\w.-]*)\{n\}([\w.-]*)`)
	word       = regexp.MustCompile(`[\w.-]+`)
)

// CheckTemplates returns an error if the values of two keys would look the same in a probe's output.
func CheckTemplates(templates []cluster.Template) error {
	keys := map[string]string{} // by the word around {n}
	for _, t := range templates {
		if cluster.HasID(t) {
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

// findValue returns the value of t's key that appears in a probe's output, or "" if there is none. It considers only the first writes
// values that the template generates. It returns an error if the output is ambiguous.
func findValue(t cluster.Template, output string, writes int) (string, error) {
	if cluster.HasID(t) {
		if i := cluster.NewestID(t, output, writes); i >= 0 {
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

// findListing returns the values of a key that the output shows as a plain list, in which each value appears once and the separators are
// all the same. It returns an empty listing for any other form, such as a current value followed by a history, because such output does not
// imply that the program considers all of the values current.
func findListing(t cluster.Template, output string, writes int) delivery.Listing {
	ids := cluster.FindIDs(t, output, writes)
	if len(ids) == 0 || !cluster.HasID(t) {
		return delivery.Listing{}
	}
	before := func(i int) string { return output[min(ids[i-1].End, ids[i].Start):ids[i].Start] }
	list, seen := delivery.Listing{Count: len(ids), Oldest: ids[0].Write}, map[int]bool{}
	for i, id := range ids {
		if seen[id.Write] || i > 1 && before(i) != before(1) {
			return delivery.Listing{}
		}
		seen[id.Write], list.Oldest, list.Newest = true, min(list.Oldest, id.Write), max(list.Newest, id.Write)
	}
	return list
}

// findCounterValues returns up to two different values of {n} that appear in the output. A number counts only if it is part of the same
// word as in the template: for the template 10.0.0.{n}, the word 10.0.0.7 yields 7, and a lone 7 yields nothing.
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
