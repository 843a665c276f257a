package check

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// rejectionPattern matches an error that a member keeps returning until the client changes its behaviour.
type rejectionPattern struct {
	re   *regexp.Regexp
	kind string
}

var rejectionPatterns = []rejectionPattern{
	{regexp.MustCompile(`(?i)auth token|token expired|not logged in`), "token refused"},
	{regexp.MustCompile(`(?i)compacted|too old resource version`), "compacted"},
	{regexp.MustCompile(`(?i)lease not found|session (is )?(closed|expired|done)|election has ended`), "lease lost"},
	{regexp.MustCompile(`etcdserver: |code = |StatusCode\.`), ""},
}

// transientError matches the transient errors that any client gets from a member that is down, slow or leaderless.
var transientError = regexp.MustCompile(
	`(?i)unavailable|deadline.?exceeded|cancell?ed|timed out|no leader|leader changed|too many requests`)

// etcdError extracts the constant part of an etcd error message, without any names or numbers that follow it.
var etcdError = regexp.MustCompile(`etcdserver: (?:mvcc: )?([a-z]+(?: [a-z]+)*)|(no leader)`)

// firstError is the error that probably set off a manager's failure.
type firstError struct {
	text string // the error and its time; empty if there was no error
	kind string // for [record.Verdict.Trigger]; empty if the error did not come from etcd
}

// firstError returns the error between since and at that probably set off a failure. It prefers an error that matches rejectionPatterns and
// is not transient, whether the view showed it or the program only printed it. Otherwise it returns the view's first error.
func (m *manager) firstError(cluster string, since, at time.Duration) (first firstError) {
	type line struct {
		at   time.Duration
		text string
	}
	var lines []line
	for _, e := range m.Errors {
		if e.Cluster == cluster {
			lines = append(lines, line{e.At, e.Text})
		}
	}
	views := len(lines)
	for _, n := range m.Notes {
		if n.Program > 0 && n.Program == m.Manager {
			lines = append(lines, line{n.At, n.Text})
		}
	}
	for i, l := range lines {
		if l.at < since || l.at > at {
			continue
		}
		refused := slices.IndexFunc(rejectionPatterns, func(r rejectionPattern) bool { return r.re.MatchString(l.text) })
		text, _, _ := strings.Cut(l.text, "\n")
		found := firstError{text: fmt.Sprintf("error at %s: %s", record.Stamp(l.at), format.Error(text))}
		if words := etcdError.FindStringSubmatch(text); words != nil {
			found.kind = cmp.Or(words[1], words[2])
		}
		switch {
		case refused >= 0 && !transientError.MatchString(l.text):
			found.kind = cmp.Or(rejectionPatterns[refused].kind, found.kind)
			return found
		case first.text == "" && i < views:
			first = found
		}
	}
	return first
}
