package oracle

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/told"
	"github.com/stormwatch/stormwatch/harness/record"
)

// followed names the ranges that a manager has followed.
func (m *manager) followed() string {
	var all []told.Range
	for _, log := range m.Told {
		all = append(all, log.Followed()...)
	}
	return told.List(all)
}

// unfollowed reports whether a manager without a view had stopped following keys before anything could put it to the test.
func (m *manager) unfollowed() bool {
	if !m.Viewless || len(m.Kinds) == 0 || m.Manager > 1 {
		return false
	}
	written, disturbed := false, m.Disturbed()
	for _, t := range m.tenures {
		reached := m.Arrivals(t.cluster)
		for _, c := range m.Commits {
			if c.Cluster != t.cluster || c.Begun < disturbed || c.At > t.To {
				continue
			}
			if _, followed := reached(c); followed {
				return false
			}
			written = true
		}
	}
	return written
}

// refusals returns a violation for each kind of request that etcd refused again and again while nothing was wrong: three times or more, for
// at least a second. That leaves room for a client that reacts to a refusal, for example with smaller batches.
func (m *manager) refusals() (wrong []violation) {
	for _, c := range m.Clusters {
		if m.Told[c.Name] == nil || len(m.Told[c.Name].Refusals) == 0 {
			continue
		}
		excused := m.Trouble(c.Name).Wrong()
		left := slices.DeleteFunc(slices.Clone(m.Told[c.Name].Refusals), func(r told.Refusal) bool { return excused.Hold(r.At + 1) })
		for len(left) > 0 {
			first, last, n := left[0], left[0], len(left)
			left = slices.DeleteFunc(left, func(r told.Refusal) bool {
				if r.Method == first.Method && r.Why == first.Why {
					last = r
				}
				return last == r
			})
			if n -= len(left); n >= 3 && last.At-first.At >= time.Second {
				wrong = append(wrong, violation{cluster: c.Name, at: first.At, off: last.At - first.At, text: fmt.Sprintf(
					"etcd refused %d %s requests from %s to %s, while nothing was wrong: %s",
					n, first.Method, record.Stamp(first.At), record.Stamp(last.At), first.Why)})
			}
		}
	}
	return wrong
}

// routine returns the most that a manager without a view sent in one second before the first fault. A whole service has other work too,
// which no budget can foresee.
func (t *tenure) routine(sent []int) int {
	if !t.Viewless {
		return 0
	}
	sent = sent[:min(time.Duration(len(sent)), t.Disturbed()/time.Second)]
	return slices.Max(append([]int{0}, sent...))
}
