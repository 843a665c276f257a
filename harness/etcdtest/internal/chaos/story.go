package chaos

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/explore"
)

// event is a line of a run's story. Once it is recorded, the run's mu guards it.
type event struct {
	at, took                time.Duration
	who, what, result, site string
	revision                int64 // from which it reads or watches
	fault                   string
	important               bool // it is always shown, as a fault is
}

func (c client) String() string {
	if c.number == 0 {
		return "test"
	}
	return fmt.Sprint("client ", c.number)
}

func (r *Run) note(e *event) { r.locked(func() { r.record(e) }) }

// record adds an event to the story. The caller holds r.mu.
func (r *Run) record(e *event) { r.recordAt(time.Now(), e) }

func (r *Run) recordAt(at time.Time, e *event) {
	e.at = at.Sub(r.began)
	if !r.clock.finished {
		r.events = append(r.events, e)
	}
}

func (r *Run) noteResult(e *event, result string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.clock.finished {
		e.result = result
		e.took = time.Since(r.began) - e.at
	}
}

// Story returns the events so far, one per line, without most repetitions. It shows no values, which may be secret.
func (r *Run) Story() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	slices.SortStableFunc(r.events, func(a, b *event) int { return cmp.Compare(a.at, b.at) })

	var rows []string
	next := 0
	for _, i := range selectEvents(r.events) {
		if i == next+1 {
			rows = append(rows, r.events[next].String())
		} else if i > next {
			rows = append(rows, fmt.Sprintf("\t\t(%d more)\t\t", i-next))
		}
		rows = append(rows, r.events[i].String())
		next = i + 1
	}
	return explore.Table(rows)
}

// selectEvents returns the indexes of the events to show. Between two important ones, those are the first and the last few that are no
// mere repetition.
func selectEvents(events []*event) (shown []int) {
	const maxRepeats, edge = 3, 15
	var section []int
	repeats := map[[3]string]int{}
	for i, e := range events {
		if !e.isImportant() && i < len(events)-1 {
			key := [3]string{e.who, e.what, e.site}
			repeats[key]++
			if repeats[key] <= maxRepeats || i >= len(events)-maxRepeats {
				section = append(section, i)
			}
			continue
		}

		if len(section) > 2*edge {
			section = slices.Delete(section, edge, len(section)-edge)
		}
		shown = append(append(shown, section...), i)
		section = nil
		clear(repeats)
	}
	return shown
}

func (e *event) isImportant() bool { return e.important || e.fault != "" }

// String returns the event's five columns.
func (e *event) String() string {
	what := e.what
	if e.revision > 0 {
		what += fmt.Sprint(" at revision ", e.revision)
	}

	outcome := e.result
	switch {
	case e.fault != "" && e.result != "":
		outcome = fmt.Sprintf("FAULT: %s (%s)", e.fault, e.result)
	case e.fault != "":
		outcome = "FAULT: " + e.fault
	case e.took >= pollInterval:
		outcome += fmt.Sprintf(", after %.1fs", e.took.Seconds())
	}
	return fmt.Sprintf("%7.3fs\t%s\t%s\t%s\t%s", e.at.Seconds(), e.who, what, outcome, e.site)
}
