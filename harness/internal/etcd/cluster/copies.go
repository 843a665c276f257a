package cluster

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// WithCopies returns a workload in which each of some sorted prefixes has at least size of the Keys, if it has any to copy. It also returns
// the names of the copies.
func WithCopies(w *Workload, prefixes []string, size int) (large *Workload, copies []string) {
	large = new(*w)
	large.Keys = maps.Clone(w.Keys)

	for _, prefix := range slices.Backward(prefixes) { // an inner prefix comes first, since it also fills those around it
		copies = append(copies, large.fillPrefix(prefix, size)...)
	}

	return large, copies
}

// fillPrefix adds copies to the Keys of a prefix, and returns them. It copies all keys equally often, so that an object with several keys
// stays whole.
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
			if slices.Contains(w.leased, key) { // a copy of a saved lock must give way too
				SetLeasedKeys(w, append(slices.Clip(w.leased), name))
			}
		}
	}

	return copies
}

// isInUse reports whether a new key would count as a fact that the workload has not written.
func (w *Workload) isInUse(key string) bool {
	if len(w.templates) > 0 { // their Prefixes are single keys
		return slices.Contains(w.Prefixes, key)
	}

	return slices.ContainsFunc(w.Prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

var (
	// firstName matches a path up to the end of its first segment, and then that segment's extension with the rest.
	firstName = regexp.MustCompile(`(?s)^(/*[^/]*?)((?:\.[A-Za-z]+)*(?:/.*)?)$`)
	hexID     = regexp.MustCompile(`[0-9A-Fa-f]{8}$`)
)

// copyName returns the path of copy n. It changes the first segment, and keeps its form, since a client may parse it.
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
