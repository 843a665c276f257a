package faultkind

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"time"
)

// Limits reads and prints user limits, for the flag --within and for the within line of a schedule. It has the fields of harness.Limits,
// so each type converts to the other.
type Limits struct {
	Any time.Duration
	Of  map[string]time.Duration
}

// Set adds one limit: "30s" is a limit for every fault, and "HangDisk=30s" is a limit for a single fault.
func (l *Limits) Set(text string) error {
	name, length, one := strings.Cut(text, "=")
	if !one {
		length = text
	}
	limit, err := time.ParseDuration(strings.TrimSpace(length))
	if err != nil || limit <= 0 {
		return errors.New("want a duration such as 30s for all faults, or HangDisk=30s for one fault")
	}
	if !one {
		l.Any = limit
		return nil
	}
	name = strings.TrimSpace(name)
	if !slices.ContainsFunc(All, func(k Kind) bool { return k.Name == name }) {
		return Unknown(name)
	}
	if l.Of == nil {
		l.Of = map[string]time.Duration{}
	}
	l.Of[name] = limit
	return nil
}

// Values returns each limit in the form that Set reads.
func (l Limits) Values() (list []string) {
	if l.Any > 0 {
		list = append(list, l.Any.String())
	}
	for _, name := range slices.Sorted(maps.Keys(l.Of)) {
		list = append(list, name+"="+l.Of[name].String())
	}
	return list
}
