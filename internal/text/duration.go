package text

import (
	"regexp"
	"strings"
	"time"
)

// durationUnit matches the last digit of a number and its unit, which may be spelled out or follow a space.
var durationUnit = regexp.MustCompile(`[0-9] ?[a-zµμ]+`)

// longUnits maps the longer spellings of units, in the singular, to those of [time.ParseDuration].
var longUnits = map[string]string{
	"millisecond": "ms", "msec": "ms", "second": "s", "sec": "s", "minute": "m", "min": "m", "hour": "h", "hr": "h",
}

// ParseDuration is [time.ParseDuration] for times as people type them. It also accepts "30 s", "16min" and "2 Minutes". It refuses
// "1m 30s", which in a schedule may be two different times.
func ParseDuration(text string) (time.Duration, error) {
	return time.ParseDuration(durationUnit.ReplaceAllStringFunc(strings.ToLower(text), func(match string) string {
		digit := match[:1]
		unit := strings.TrimSpace(match[1:])
		if short, ok := longUnits[strings.TrimSuffix(unit, "s")]; ok {
			return digit + short
		}
		return digit + unit
	}))
}
