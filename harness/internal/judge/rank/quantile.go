package rank

import "math"

// Quantile returns the nearest-rank quantile of a sorted list, which must not be empty. share is between 0 and 1, such as 0.99 for the 99th
// percentile.
func Quantile[T any](sorted []T, share float64) T {
	return sorted[max(int(math.Ceil(share*float64(len(sorted))))-1, 0)]
}

// MinP99Samples is how many samples a 99th percentile needs. With fewer, it is just their maximum.
const MinP99Samples = 100
