package point

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/internal/suggest"
)

// termPattern is the part of failpoint's syntax that is allowed here: return and off, with a probability or a count before them.
var termPattern = regexp.MustCompile(`^((?:\d{1,9}(?:\.\d{1,9})?%)?(?:\d{1,9}\*)?)(?:return\(("[^"]*"|[^()"]*)\)|off)$`)

// unquotedPattern is a value that failpoint understands without quotes. It treats other words as false, or panics.
var unquotedPattern = regexp.MustCompile(`^(?:0|[1-9]\d{0,8}|(?i:true|false))$`)

// maxDelay is the maximum delay. Use a hang for anything longer.
const maxDelay = 24 * time.Hour

// parseTerms returns the decisions that a failpoint's terms can produce, in order. If the last term has a probability or a count, it may
// not apply, so a Pass is appended.
func parseTerms(terms string) (all []Decision, err error) {
	condition := ""
	for one := range strings.SplitSeq(terms, "->") {
		parts := termPattern.FindStringSubmatch(one)
		if parts == nil {
			return nil, fmt.Errorf("terms %q: want return(...) or off, with a probability (30%%) or a count (2*) before it and more "+
				"after ->; the harness does the waiting, so sleep and pause are not allowed", terms)
		}
		d := Decision{}
		if !strings.HasSuffix(one, "off") {
			if d, err = parseDecision(strings.Trim(parts[2], `"`)); err != nil {
				return nil, fmt.Errorf("terms %s: %w", terms, err)
			}
			if !strings.HasPrefix(parts[2], `"`) && !unquotedPattern.MatchString(parts[2]) {
				return nil, fmt.Errorf("terms %s: want %sreturn(%q), with the double quotes; a shell keeps them if the terms are in "+
					"single quotes", terms, parts[1], parts[2])
			}
		}
		all, condition = append(all, d), parts[1]
	}
	if condition != "" {
		all = append(all, Decision{})
	}
	return all, nil
}

// parseDecision parses the value of a return term: a delay (milliseconds, "250ms", or "250ms+50ms" with jitter), true for drop, or the name
// of a decision.
func parseDecision(value string) (Decision, error) {
	switch strings.ToLower(value) {
	case "true":
		return Decision{Kind: Drop}, nil
	case "false":
		return Decision{}, nil
	}
	var words []string
	for _, k := range []Kind{Drop, Hang, Refuse, Reset, Fail} {
		if value == k.String() {
			return Decision{Kind: k}, nil
		}
		words = append(words, k.String())
	}
	text, jitter, hasJitter := strings.Cut(value, "+")
	if _, err := strconv.Atoi(text); err == nil {
		text += "ms"
	}
	if !hasJitter {
		jitter = "0s"
	}
	delay, err := time.ParseDuration(text)
	more, err2 := time.ParseDuration(jitter)
	if err != nil || err2 != nil || delay < 0 || more < 0 {
		return Decision{}, fmt.Errorf(`cannot read %q: want true, drop, hang, refuse, reset, fail, or a `+
			`delay (milliseconds or "250ms"); %s`, value, suggest.Offer(value, words))
	}
	if delay > maxDelay || more > maxDelay {
		return Decision{}, fmt.Errorf("a delay of %s: want at most %v, or hang", value, maxDelay)
	}
	return Decision{Kind: Delay, Delay: delay, Jitter: more}, nil
}
