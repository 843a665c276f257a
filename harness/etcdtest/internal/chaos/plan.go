// Package chaos runs code that keeps running under each fault at each point.
//
//	any goroutine ──► clientv3 ──► point ──► etcd        Queue ──► Plan ──► Run
//	the test's Put ──────────────► point ──► etcd          ▲                 │
//	                                                       └── its points ───┘
//
// Unlike package explore, it orders nothing: a request passes at once, unless the plan has a fault for its point. The healthy run gives the
// plans with one fault. The recovery from a fault gives those with one more.
package chaos

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// source is where messages come from: one line of one client, about one key.
type source struct {
	line   string // the method and its call site, as in "Put:shop.go:12"
	client int    // zero for the test
	key    int    // numbers the keys of the line as they appear, so that a random key is the same in each run
}

func (s source) String() string { return s.line + suffix(":client", s.client) + suffix(":key", s.key) }

// point is the nth message of a source since the last fault. Unlike the number of a step, it survives random pauses.
type point struct {
	source
	n int
}

// String leaves out each number that is 1: "Put:shop.go:12", or "Put:shop.go:12:client2:key3#4".
func (p point) String() string { return p.source.String() + suffix("#", p.n) }

func suffix(label string, n int) string {
	if n <= 1 {
		return ""
	}
	return label + strconv.Itoa(n)
}

// placement is a fault at a point.
type placement struct {
	fault  *kind
	victim int // the client that it hits, if the point is the test's
	point  string
}

var numbersRE = regexp.MustCompile(`(:client\d+)?(:key\d+)?(#\d+)?$`)

// line returns the line of its point's source.
func (p placement) line() string { return numbersRE.ReplaceAllString(p.point, "") }

// Plan is the faults of a run, in order.
type Plan []placement

// last returns the last fault, or nil.
func (p Plan) last() *kind {
	if len(p) == 0 {
		return nil
	}
	return p.end().fault
}

func (p Plan) end() placement { return p[len(p)-1] }

const emptyPlan = "healthy"

// String returns the plan as the name of a subtest, such as "outage@Settle:shop_test.go:30,refused@Range:shop.go:12".
func (p Plan) String() string {
	var words []string
	for _, f := range p {
		words = append(words, fmt.Sprintf("%s%s@%s", f.fault.name, suffix(":client", f.victim), f.point))
	}
	return cmp.Or(strings.Join(words, ","), emptyPlan)
}

var placementRE = regexp.MustCompile(`^([a-z-]+)(?::client(\d{1,9}))?@([\w.:#-]+)$`)

// ParsePlan reads what String returns. It returns false for any other text.
func ParsePlan(text string) (p Plan, ok bool) {
	if text == emptyPlan {
		return nil, true
	}
	for word := range strings.SplitSeq(text, ",") {
		match := placementRE.FindStringSubmatch(word)
		if match == nil {
			return nil, false
		}
		fault := kindNamed(match[1])
		if fault == nil {
			return nil, false
		}
		victim, _ := strconv.Atoi(cmp.Or(match[2], "1")) // digits
		p = append(p, placement{fault: fault, victim: victim, point: match[3]})
	}
	return p, true
}

// MarshalText returns what String does.
func (p Plan) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText is ParsePlan.
func (p *Plan) UnmarshalText(text []byte) error {
	parsed, ok := ParsePlan(string(text))
	if !ok {
		return fmt.Errorf("%q is no plan", text)
	}
	*p = parsed
	return nil
}

var reservedRE = regexp.MustCompile(`[^\w.:]+`)

// lineName joins a method and its call site, without the characters that mean something in a plan or to the flag -run.
func lineName(method, site string) string {
	return reservedRE.ReplaceAllString(strings.TrimSuffix(method+":"+site, ":"), "-")
}
