package shell

import (
	"regexp"
	"slices"
	"strings"
)

// SelectedSubtests returns the parts of a -run pattern that select direct subtests of test, without anchors. For example,
// "TestA/^x$|TestA/y" gives x and y for TestA. It returns nil if the pattern selects the whole test.
func SelectedSubtests(pattern, test string) (subtests []string) {
	names := strings.Split(test, "/")
	for _, alternative := range splitPattern(pattern, '|') {
		levels := splitPattern(alternative, '/')
		depth := min(len(levels), len(names))
		if !slices.EqualFunc(levels[:depth], names[:depth], matchesName) {
			continue
		}
		if len(levels) == depth {
			return nil
		}
		subtests = append(subtests, strings.Trim(levels[depth], "^$"))
	}
	return subtests
}

func matchesName(pattern, name string) bool {
	// package testing has already rejected an invalid pattern
	matches, _ := regexp.MatchString(strings.ReplaceAll(pattern, " ", "_"), name)
	return matches
}

// splitPattern splits a pattern at each separator outside brackets and parentheses, as package testing does.
func splitPattern(pattern string, separator byte) (parts []string) {
	start := 0
	for i := range len(pattern) {
		if pattern[i] != separator {
			continue
		}
		if _, err := regexp.Compile(pattern[start:i]); err == nil {
			parts = append(parts, pattern[start:i])
			start = i + 1
		}
	}
	return append(parts, pattern[start:])
}
