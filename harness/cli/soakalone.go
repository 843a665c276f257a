package cli

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

// failingPart reruns each fault of a schedule alone, after the whole run has passed. It returns the first such part that has a new failure,
// and its result. If there is none, the result is nil. The reruns would take most of a soak's time, so it leaves out their long pauses, and
// omits a fault that has already passed alone.
func (s *clientSoak) failingPart(
	ctx context.Context, seed uint64, drawn schedule.Schedule, whole *record.Record,
) (schedule.Schedule, *harness.Result) {
	for _, part := range drawn.FaultsAlone() {
		if s.passed.covers(part, whole) {
			continue
		}

		part = part.Trimmed()
		r := s.execute(ctx, seed, part)
		if r.Outcome == record.Failed {
			s.compare(ctx, seed, part, r)
		}
		switch {
		case r.Outcome == record.Failed && !r.Known:
			return part, r
		case r.Outcome == record.Passed:
			s.passed.add(part, r.Record)
		}
	}
	return drawn, nil
}

// passedFaults remembers the faults that have passed alone, and for how long. The zero value is empty. It is safe for concurrent use.
type passedFaults struct {
	mu      sync.Mutex
	longest map[faultOnRole]time.Duration
}

// faultOnRole identifies the reruns that test the same thing.
type faultOnRole struct {
	steps string // the rerun's steps without their clusters and members, such as "Rival SlowDisk 2s"
	roles string // the roles of the members that the fault has hit, on each side of a partition
}

// anyLength stands for the length of a fault that has tested the failover in full. Such a fault covers those of any length.
const anyLength time.Duration = math.MaxInt64

// add notes that a part from [schedule.Schedule.FaultsAlone] has passed. rec is the record of that rerun.
func (p *passedFaults) add(part schedule.Schedule, rec *record.Record) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.longest == nil {
		p.longest = map[faultOnRole]time.Duration{}
	}
	for key, length := range lengthsOf(part, rec) {
		p.longest[key] = max(p.longest[key], length)
	}
}

// covers reports whether the fault of a part has passed alone, on the role and for the time that it had in the whole run. If that run
// had several such faults, each of them must have passed.
func (p *passedFaults) covers(part schedule.Schedule, whole *record.Record) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	lengths := lengthsOf(part, whole)
	for key, length := range lengths {
		if passed, ok := p.longest[key]; !ok || passed < length {
			return false
		}
	}
	return len(lengths) > 0
}

// lengthsOf returns how long the faults in a record lasted, for those that have the same name as the part's fault. A fault that has
// outlasted its failover bound, or that has no length, gets anyLength.
func lengthsOf(part schedule.Schedule, rec *record.Record) map[faultOnRole]time.Duration {
	var steps []string
	var name string // of the last fault, since the other faults only prepare that one
	for _, step := range part.Steps {
		steps = append(steps, withoutTargets(step.Action)...)
		if inject, isFault := step.Action.(schedule.Inject); isFault {
			name = inject.Fault.Name()
		}
	}

	lengths := map[faultOnRole]time.Duration{}
	for _, f := range rec.Faults {
		if f.Name != name {
			continue
		}

		role := func(member string) string { return rec.RoleBefore(f, member) }
		key := faultOnRole{strings.Join(steps, " "), fmt.Sprintf("%q %q", mapSlice(f.On, role), mapSlice(f.Against, role))}
		length := rec.Ended(f.To) - f.From
		if length > rec.LimitFor(f, f.From).Recovery || faultkind.Of(name).Is(faultkind.Once) {
			length = anyLength
		}
		lengths[key] = max(lengths[key], length)
	}
	return lengths
}

// withoutTargets returns the name and the arguments of an action, except for the arguments that name a cluster or a member.
func withoutTargets(a schedule.Action) []string {
	words := strings.FieldsFunc(a.String(), func(r rune) bool { return strings.ContainsRune("([, ])", r) })
	return slices.DeleteFunc(words, func(word string) bool {
		cluster, _, _ := strings.Cut(word, "/")
		return slices.Contains(a.Clusters(), cluster)
	})
}
