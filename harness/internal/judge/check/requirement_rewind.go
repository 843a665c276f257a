package check

import (
	"iter"
	"reflect"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/requirement"
	"github.com/stormwatch/stormwatch/harness/record"
)

// In virtual time, the scenario's next step and its effects can have the same timestamp as the end of a wait, so timestamps cannot separate
// them. A requirement therefore stores the lengths of the record's lists when its wait ends, and anything appended later is ignored.

// EndWait marks the end of q's wait. It stores the record's current time, timing and list lengths in q.
func EndWait(q *requirement.Requirement, r *record.Record) {
	q.At = r.End
	q.Timing = r.Timing
	q.Lengths = nil
	for name, list := range recordLists(r) {
		q.Lengths = append(q.Lengths, requirement.Length{List: name, N: list.Len()})
	}
}

// recordLists yields the slices of a record, with their names.
func recordLists(r *record.Record) iter.Seq2[string, reflect.Value] {
	return func(yield func(string, reflect.Value) bool) {
		for _, part := range []any{r, r.Run, &r.Kubernetes} {
			for field, value := range reflect.ValueOf(part).Elem().Fields() {
				if value.Kind() == reflect.Slice && !yield(field.Name, value) {
					return
				}
			}
		}
	}
}

// recordAt returns the record as it was when a requirement's wait ended.
func recordAt(whole *record.Record, q requirement.Requirement) *record.Record {
	r := new(*whole)
	r.Run = new(*whole.Run)
	r.End = q.At
	r.Timing = q.Timing
	for name, list := range recordLists(r) {
		if i := slices.IndexFunc(q.Lengths, func(l requirement.Length) bool { return l.List == name }); i >= 0 {
			list.SetLen(min(list.Len(), q.Lengths[i].N))
		}
	}

	reopen := func(end *time.Duration) {
		if *end >= q.At {
			*end = -1
		}
	}
	reopen(&r.ManagerClose)
	r.Faults = changed(r.Faults, func(f *record.Fault) { reopen(&f.To) })
	r.LoadPauses = changed(r.LoadPauses, func(s *record.LoadPause) { reopen(&s.To) })
	r.Tenures = changed(r.Tenures, func(t *record.Tenure) { reopen(&t.To) })
	r.Watches = changed(r.Watches, func(w *record.Watch) { rewind(w, q.At) })
	return r
}

// changed returns a copy of a list, with a change to each element.
func changed[T any](list []T, change func(*T)) []T {
	list = slices.Clone(list)
	for i := range list {
		change(&list[i])
	}
	return list
}

// rewind restores w to its state at the time at. The record omits short silences, so a watch that was in such a silence is treated as
// having just received a response.
func rewind(w *record.Watch, at time.Duration) {
	if w.Closed > at {
		w.Closed = -1
	}

	w.Last = min(w.Last, at)
	if i := slices.IndexFunc(w.Silences, func(s record.Silence) bool { return s.To > at }); i >= 0 {
		w.Last = min(w.Last, w.Silences[i].From)
		w.Silences = w.Silences[:i]
	}
}
