package soak

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/internal/text"
)

// colorCodes matches terminal colour codes in saved output.
var colorCodes = regexp.MustCompile(`\x1b\[[0-9;]*m`)

// ReadKnown reads the keys of known failure groups, one per line. It ignores empty lines and comments after #, and the colour codes and
// non-breaking spaces in text copied from a terminal or a web page.
func ReadKnown(from io.Reader) (keys []string, err error) {
	saved, err := text.Read(from)
	if err != nil {
		return nil, fmt.Errorf("read the known failures: %w", err)
	}
	for line := range strings.Lines(colorCodes.ReplaceAllString(saved, "")) {
		if key := text.Uncomment(strings.Join(strings.Fields(line), " ")); key != "" {
			keys = append(keys, key)
		}
	}
	return keys, nil
}

// Compare marks each failure group as known or new, and lists the known groups that are gone.
func (s *Summary) Compare(known []string) {
	s.Gone = []string{}
	isKnown := map[string]bool{}
	for _, key := range known {
		if !isKnown[key] && !slices.ContainsFunc(s.Failures, func(g Group) bool { return g.Key == key }) {
			s.Gone = append(s.Gone, key)
		}
		isKnown[key] = true
	}
	for i := range s.Failures {
		s.Failures[i].Status = New
		if isKnown[s.Failures[i].Key] {
			s.Failures[i].Status = Known
		}
	}
}
