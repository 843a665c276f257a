package lanes

import (
	"fmt"
	"slices"

	"github.com/stormwatch/stormwatch/harness/report"
)

// Key is one entry of the legend. Class is the CSS class of its colour sample, and Words is its explanation.
type Key struct{ Class, Words string }

// Legend returns the legend for the picture of a run, in the order of the lanes. It includes the entries for requests, locks, probes, work
// and the cause of a shrunk failure only if the run needs them.
func Legend(run report.Run) []Key {
	keys := []Key{
		{"leads", "leads: a majority follows it"},
		{"believes", "still believes it leads"},
		{"follows", "follows"},
		{"down", "down"},
		{"hurt", "a fault, with its name"},
		{"watch", "the manager watches this member"},
		{"updates", "updates: committed in etcd, sent to the manager, seen in its view"},
		{"tolerated", "the view is stuck"},
		{"still", "it is stuck for too long"},
		{"excused", "any staleness is allowed, for recovery"},
		{"allowed", "allowed staleness (age of the oldest missing update)"},
		{"over", "staler than allowed"},
		{"failure", "a check fails here"},
	}
	if run.Inevitable != nil {
		keys = append(keys, Key{"inevitable", "the cause: the failure occurs even if all faults are healed at this moment"})
	}
	if hasRequests(run) {
		keys = append(keys, Key{"series", "requests succeed (dotted: a series)"},
			Key{"waited", "a request waits"}, Key{"refused", "a request fails"})
	}
	if anyManager(hasClaims, run) {
		keys = append(keys, Key{"claim", "a manager claims to own it"},
			Key{"stands", "an owner's key exists (without a claim: a waiter's)"},
			Key{"wrongly", "claimed wrongly, or without an owner"})
	}
	if anyManager(hasProbes, run) {
		keys = append(keys, Key{"answered", "probes succeed"}, Key{"unanswered", "probes fail"},
			Key{"outage", "more probes fail than allowed"})
	}
	if anyManager(hasWorkLines, run) {
		keys = append(keys, Key{"working", "it prints the leader's work"})
	}
	return keys
}

// anyManager reports whether a condition holds for any manager of a run.
func anyManager(is func(report.Other) bool, run report.Run) bool {
	return run.Record != nil && slices.ContainsFunc(managersOf(run.Record), is)
}

// hasClaims reports whether a manager ever claimed to hold a lock.
func hasClaims(m report.Other) bool { return len(m.Claims) > 0 }

// legend draws a short legend under a standalone picture. The HTML report uses [Legend] instead.
func (c *canvas) legend(run report.Run) {
	type key struct{ class, pattern, words string }
	keys := []key{
		{"role leads", "", "leads"},
		{"role believes", "stale", "still believes it leads"},
		{"hurt hung", "hung", "a fault"},
		{"sits", "", "the manager watches this member"},
		{"excused", "", "any staleness is allowed"},
		{"over", "", "staler than allowed"},
	}
	if hasRequests(run) {
		keys = append(keys, key{"request normal series", "", "requests succeed (dotted: a series)"},
			key{"request waited", "", "a request waits"}, key{"request failed", "", "a request fails"})
	}
	if anyManager(hasClaims, run) {
		keys = append(keys, key{"claim", "", "claims to own it"}, key{"standing", "", "an owner's key exists"},
			key{"wrongly", "wrong", "claimed wrongly"})
	}
	if anyManager(hasProbes, run) {
		keys = append(keys, key{"answered", "", "probes succeed"}, key{"unanswered", "", "probes fail"})
	}
	x := 8.0
	for _, k := range keys {
		high, fill := 11, ""
		if k.class == "sits" || k.class == "standing" {
			high = watchBarHeight
		}
		if k.class == "request normal series" {
			high = 1
		}
		if x > 8 && x+30+textWidth(k.words) > c.width {
			x = 8
			c.y += 16
		}
		if k.pattern != "" {
			c.patterns["key-"+k.pattern] = true
			fill = fmt.Sprintf(` fill="url(#%s-key-%s)"`, c.id, k.pattern)
		}
		fmt.Fprintf(&c.fixed, `<rect class="%s"%s x="%s" y="%d" width="24" height="%d"/><text class="note" x="%s" y="%d">%s</text>`,
			k.class, fill, number(x), c.y+6-high/2, high, number(x+30), c.y+6+baseline, escape(k.words))
		x += 42 + textWidth(k.words)
	}
	c.y += headHeight
}

// textWidth estimates the width of a legend text in pixels.
func textWidth(text string) float64 { return 6.8 * float64(len([]rune(text))) }
