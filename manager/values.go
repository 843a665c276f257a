package manager

import (
	"maps"

	"github.com/stormwatch/stormwatch/manager/guard"
	"github.com/stormwatch/stormwatch/manager/internal/feed"
)

// prefixValues has a cluster's keys, by prefix. They are kept apart from the rest of its view, the status, until somebody asks for both.
type prefixValues map[string]*feed.Map[guard.Value]

// prefixEdits has the keys that changed, by prefix.
type prefixEdits = map[string]feed.Edits[guard.Value]

func newPrefixValues(status View) prefixValues {
	values := make(prefixValues)
	for prefix := range status.Prefixes {
		values[prefix] = &feed.Map[guard.Value]{}
	}
	return values
}

// fill returns the view that consists of a status and these values.
func (p prefixValues) fill(status View) View {
	status.Prefixes = maps.Clone(status.Prefixes)
	for prefix, s := range status.Prefixes {
		s.Values = p[prefix].Freeze()
		status.Prefixes[prefix] = s
	}
	return status
}

// editsBetween returns what turns one set of values into another. For a new history, that includes the keys that are the same.
func editsBetween(before, after map[string]guard.Value, newHistory bool) feed.Edits[guard.Value] {
	edits := make(feed.Edits[guard.Value])
	for key, value := range after {
		if newHistory || before[key] != value {
			edits[key] = new(value)
		}
	}
	for key := range before {
		if _, kept := after[key]; !kept {
			edits[key] = nil
		}
	}
	return edits
}
