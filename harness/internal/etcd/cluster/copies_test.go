package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCopyKeepsTheFormOfAName(t *testing.T) {
	for path, want := range map[string]string{
		"":                   "12",
		"limit":              "limit12",
		"0007":               "0019",
		"/orders/url":        "/orders12/url",
		"admin.json":         "admin12.json",
		"10.0.0.1:4000/info": "10.0.0.1:4012/info",
		"\xff\n":             "\xff\n12",

		"6ba7b810-9dad-11d1-80b4-00c04fd430c8": "6ba7b810-9dad-11d1-80b4-00c04fd43012",
	} {
		require.Equal(t, want, copyName(path, 12))
	}
}

func TestCopiesFillInnerPrefixesWithWholeObjects(t *testing.T) {
	given := &Workload{Keys: map[string]string{"/a/b/x/host": "h", "/a/b/x/port": "p", "/a/c": "c", "/lock/1": "", "/lock/2": ""}}
	SetLeasedKeys(given, []string{"/lock/2"})

	large, copies := WithCopies(given, []string{"/a/", "/a/b/", "/empty/", "/lock/"}, 3)
	require.ElementsMatch(t, []string{"/a/b/x1/host", "/a/b/x1/port", "/lock/3"}, copies)
	require.Equal(t, "p", large.Keys["/a/b/x1/port"])
	require.Equal(t, []string{"/lock/2", "/lock/3"}, LeasedKeys(large))
	require.Len(t, given.Keys, 5)
}
