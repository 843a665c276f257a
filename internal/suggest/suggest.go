// Package suggest suggests the nearest known names for a name that does not exist.
package suggest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/internal/redact"
	"github.com/stormwatch/stormwatch/internal/text"
)

// Unknown returns the error for a name that does not exist. sort is what the name should refer to, such as "scenario", and all are the
// names that exist. The error suggests the nearest of them. It hides any secret in name, which may be the value of a forgotten flag.
func Unknown(sort, name string, all []string) error {
	return fmt.Errorf("no %s is called %.100q; %s", sort, redact.Hide(name), Offer(name, all))
}

// Offer returns a phrase that suggests the names nearest to name.
func Offer[S ~string](name string, all []S) string {
	if len(all) == 0 {
		return "there are none"
	}
	var near []string
	for _, one := range nearest(name, all) {
		near = append(near, string(one))
	}
	return "the nearest: " + strings.Join(near, ", ")
}

// nearest returns at most three names: first those that contain name, then those with the smallest edit distance to it. Names that are
// equally near keep their order.
func nearest[S ~string](name string, all []S) []S {
	name = name[:min(len(name), 100)] // more text would not change which name is nearest
	distance := map[S]int{}
	var near []S
	for _, one := range all {
		if slices.Contains(near, one) {
			continue
		}

		near = append(near, one)
		if name == "" || !strings.Contains(strings.ToLower(string(one)), strings.ToLower(name)) {
			distance[one] = text.EditDistance(name, string(one))
		}
	}
	slices.SortStableFunc(near, func(a, b S) int { return cmp.Compare(distance[a], distance[b]) })
	return near[:min(3, len(near))]
}
