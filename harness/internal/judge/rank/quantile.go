package rank

import "math"

// Quantile returns the smallest element of a sorted list that is no smaller than the given share, from 0 to 1, of all elements. The list
// must not be empty.
func Quantile[T any](sorted []T, share float64) T {
	return sorted[max(int(math.Ceil(share*float64(len(sorted))))-1, 0)]
}

// MinP99Samples is how many samples a 99th percentile needs. With fewer, it is just their maximum.
const MinP99Samples = 100
