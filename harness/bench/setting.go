package bench

import (
	"fmt"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/internal/suggest"
)

// Setting overrides one interval of a run's timing. Name is one of the names that [Intervals] returns.
type Setting struct {
	Name  string
	Value time.Duration
}

func (s Setting) String() string { return s.Name + "=" + s.Value.String() }

// interval is an interval that a setting can replace.
type interval struct {
	name, about string
	// Exactly one accessor is set: etcd for an interval of etcd or the workload, and manager for an interval of the manager.
	etcd    func(*bound.Timing) *time.Duration
	manager func(*bound.Manager) *time.Duration
}

func intervals() []interval {
	type timing = bound.Timing
	type own = bound.Manager
	return []interval{
		{"election", "etcd's election timeout", func(t *timing) *time.Duration { return &t.Election }, nil},
		{"heartbeat", "etcd's heartbeat interval", func(t *timing) *time.Duration { return &t.Heartbeat }, nil},
		{"load", "how often the workload commits an update", func(t *timing) *time.Duration { return &t.Load }, nil},
		{"probe", "how often the client probes whether its watch is fresh", nil, func(m *own) *time.Duration { return &m.ProbeInterval }},
		{"probe-timeout", "the timeout of such a probe", nil, func(m *own) *time.Duration { return &m.ProbeTimeout }},
		{"probe-grace", "how long the watch may lag behind a probe", nil, func(m *own) *time.Duration { return &m.ProbeGrace }},
		{"progress", "how often the client requests progress", nil, func(m *own) *time.Duration { return &m.ProgressInterval }},
		{"idle", "how long the client keeps a watch that delivers nothing", nil, func(m *own) *time.Duration { return &m.IdleTimeout }},
		{"poll", "how often a polling client reads", nil, func(m *own) *time.Duration { return &m.Poll }},
		{"request", "the client's timeout for one request", nil, func(m *own) *time.Duration { return &m.RequestTimeout }},
		{"backoff", "the longest pause between two attempts", nil, func(m *own) *time.Duration { return &m.BackoffCap }},
	}
}

// Interval names an interval that a [Setting] can replace.
type Interval struct{ Name, About string }

// Intervals returns the intervals that can be set: etcd's, the workload's, and the manager's own.
func Intervals() []Interval {
	var list []Interval
	for _, i := range intervals() {
		list = append(list, Interval{i.name, i.about})
	}
	return list
}

// Check returns an error if the setting is invalid for this timing and candidate, or if the candidate would ignore it.
func (s Setting) Check(t bound.Timing, m harness.Candidate) error {
	_, err := s.apply(t, m)
	return err
}

// apply returns the timing with the setting.
func (s Setting) apply(t bound.Timing, m harness.Candidate) (bound.Timing, error) {
	var all []string
	for _, i := range intervals() {
		all = append(all, i.name)
		if i.name != s.Name {
			continue
		}
		if s.Value <= 0 {
			return t, fmt.Errorf("%s: want a positive duration", s)
		}
		if i.etcd != nil {
			*i.etcd(&t) = s.Value
			return t, s.validate(t)
		}
		*i.manager(&t.Manager) = s.Value
		own := t.Manager
		if m.Timing != nil {
			own = m.Timing(own)
		}
		if got := *i.manager(&own); got != s.Value {
			return t, fmt.Errorf("%s: the manager %s ignores this setting: it uses %s", s, m.Name, orNone(got))
		}
		return t, s.validate(t.With(own))
	}
	return t, suggest.Unknown("interval", s.Name, all)
}

// validate checks a timing to which the setting has been applied. It returns a one-line error that begins with the setting.
func (s Setting) validate(t bound.Timing) error {
	if err := t.Check(); err != nil {
		return fmt.Errorf("%s: %s", s, strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	return nil
}

func orNone(d time.Duration) string {
	if d == 0 {
		return "none"
	}
	return d.String()
}
