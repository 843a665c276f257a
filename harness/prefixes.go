package harness

import (
	"context"
	"fmt"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// executeWithCopies makes both runs of a scenario with [Scenario.KeysPerPrefix]. One run is not enough, because a client may read a prefix
// only at startup, so the copied keys must exist before the harness could learn the prefix.
func executeWithCopies(ctx context.Context, e Engine, s Scenario, c Candidate, o Options) *Result {
	size := s.KeysPerPrefix

	var prefixes []string
	learning := s
	learning.Name += "-given" // keeps the logs of the two runs apart
	learning.Body = func(w *World) {
		if len(w.managers.Workload.Keys) == 0 {
			advice := runstate.AdviceIf(c.kind().Separate, ": add --keys")
			w.Abort(runstate.SkipError("the scenario copies the keys that the client is given, and there are none" + advice))
		}

		s.Body(w)
		prefixes = w.managers.ReadPrefixes()
	}

	first := executeOne(ctx, e, learning, c, o)
	first.Scenario = s.Name
	if first.Outcome != record.Passed {
		return first
	}

	given, _ := c.workload(o.Workload) // the first run has validated the name
	large, copies := cluster.WithCopies(given, prefixes, size)
	if len(copies) == 0 {
		why := fmt.Sprintf("the client reads no prefix that has some of the given keys, and fewer than %d", size)
		first.withdraw(record.Skipped, why)
		return first
	}

	c.Workloads = []*Workload{large}
	r := executeOne(ctx, e, s, c, o)
	r.Wall += first.Wall

	added := fmt.Sprintf("%s of the given keys, such as %s", format.Plural(len(copies), "copy", "copies"), format.Value(slices.Min(copies)))
	if r.Outcome == record.NotJudged {
		// The first run has passed with the same arguments, so the user has made no mistake.
		r.Usage = false
		r.Cause = fmt.Sprintf("with %s: %s", added, r.Cause)
	} else {
		r.addNote("it ran with " + added)
	}

	return r
}
