package cli

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
)

// The descriptions of --json.
const (
	jsonLinesUsage  = "write the results to this `file`, one JSON object per line; - means stdout"
	jsonObjectUsage = "write the result to this `file` as one JSON object; - means stdout"
)

// withinFlag is the value of --within: the user's limits on staleness and recovery, which override a candidate's own. The flag may be
// repeated.
type withinFlag struct{ limits harness.Limits }

// Set adds one value of the flag: "30s" is a limit for every fault, "HangDisk=30s" one for a single fault.
func (w *withinFlag) Set(text string) error { return (*faultkind.Limits)(&w.limits).Set(text) }

// values returns the limits as values of the flag.
func (w *withinFlag) values() []string { return faultkind.Limits(w.limits).Values() }

// args returns the limits as flags of a command line.
func (w *withinFlag) args() (list []string) {
	for _, value := range w.values() {
		list = append(list, "--within", value)
	}
	return list
}

func (w *withinFlag) add(f *pflag.FlagSet) {
	f.Func("within", "your own `limit` on stale data, missing keys and takeovers: 30s, or HangDisk=30s for one fault; "+
		"may be repeated (default: derived from the client's timing)", w.Set)
}

// seedRange is the value of the flag --seeds: the first and the last seed to search, or one seed.
type seedRange struct {
	first, last uint64
	given       bool
}

// Set reads a range such as "1-100", or a seed.
func (s *seedRange) Set(text string) error {
	first, last, several := strings.Cut(text, "-")
	if !several {
		last = first
	}
	from, err := strconv.ParseUint(first, 10, 64)
	to, err2 := strconv.ParseUint(last, 10, 64)
	if err != nil || err2 != nil || from > to || to-from >= maxSeeds {
		return fmt.Errorf("want the first and the last seed, such as 1-100, or one seed")
	}
	*s = seedRange{from, to, true}
	return nil
}

// maxSeeds is the largest number of seeds in a range. It keeps the number of runs within an int.
const maxSeeds = 1 << 30

func (s *seedRange) String() string { return fmt.Sprintf("%d-%d", s.first, s.last) }

func (s *seedRange) count() int { return int(s.last-s.first) + 1 }
