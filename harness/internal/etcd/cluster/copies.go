package cluster

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// WithCopies returns a copy of w whose Keys are padded with duplicates under new names, so that each prefix has at least size keys. A
// prefix without any key stays empty. prefixes must be sorted. copies lists the keys that were added.
func WithCopies(w *Workload, prefixes []string, size int) (large *Workload, copies []string) {
	large = new(*w)
	large.Keys = maps.Clone(w.Keys)

	// Go backwards so that a nested prefix is filled first, because its copies also count for the prefixes that contain it.
	for _, prefix := range slices.Backward(prefixes) {
		copies = append(copies, large.fillPrefix(prefix, size)...)
	}

	return large, copies
}

// fillPrefix adds copies of the Keys under prefix until there are at least size, and returns the new keys. It copies all keys equally
// often, so that an object that consists of several keys stays complete.
func (w *Workload) fillPrefix(prefix string, size int) (copies []string) {
	originals := slices.DeleteFunc(slices.Sorted(maps.Keys(w.Keys)), func(key string) bool { return !strings.HasPrefix(key, prefix) })
	missing := size - len(originals)

	for n := 1; n <= size && len(copies) < missing; n++ {
		for _, key := range originals {
			name := prefix + copyName(key[len(prefix):], n)
			if _, exists := w.Keys[name]; exists || w.isInUse(name) {
				continue
			}

			w.Keys[name] = w.Keys[key]
			copies = append(copies, name)
			// The copy of a key that had a lease may block a lock just like the original; see savedLocks.
			if slices.Contains(w.leased, key) {
				SetLeasedKeys(w, append(slices.Clip(w.leased), name))
			}
		}
	}

	return copies
}

// isInUse reports whether key lies under the workload's Prefixes. A copy there would show up in views as an entry that the workload never
// wrote.
func (w *Workload) isInUse(key string) bool {
	if len(w.templates) > 0 { // in a workload of templates, each of the Prefixes is one whole key
		return slices.Contains(w.Prefixes, key)
	}

	return slices.ContainsFunc(w.Prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

var (
	// firstName splits a path in two: the first segment without its file extension, and the rest. "a.json/b" gives "a" and ".json/b".
	firstName = regexp.MustCompile(`(?s)^(/*[^/]*?)((?:\.[A-Za-z]+)*(?:/.*)?)$`)
	hexID     = regexp.MustCompile(`[0-9A-Fa-f]{8}$`)
)

// copyName returns the path for copy number n. It changes only the number at the end of the first segment, because a manager may parse the
// path. For example, copy 2 of "node07/addr" is "node09/addr".
func copyName(path string, n int) string {
	parts := firstName.FindStringSubmatch(path)
	name := parts[1]
	rest := parts[2]

	if hexID.MatchString(name) {
		suffix := fmt.Sprintf("%03d", n)
		return name[:len(name)-len(suffix)] + suffix + rest
	}

	stem := strings.TrimRight(name, "0123456789")
	digits := name[len(stem):]
	number, _ := strconv.Atoi(digits) // zero if there are none

	return fmt.Sprintf("%s%0*d%s", stem, len(digits), number+n, rest)
}
