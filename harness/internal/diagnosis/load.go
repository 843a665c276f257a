package diagnosis

import (
	"fmt"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/rule"
	"github.com/stormwatch/stormwatch/harness/internal/run"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file has the facts about a client's load, and about how it ends.

// busyLoopRate is a number of attempts per second that no backoff allows.
const busyLoopRate = 15

func noBackoff(f *failure) string {
	if f.Replica {
		return byRule(rule.TooManyObjectWatches)(f)
	}
	kind, ok := map[string]record.Sending{
		rule.TooManyDials: record.Dials, rule.TooManyWatches: record.Watches, rule.TooManyRequests: record.Requests,
	}[f.v.Rule]
	most := 0
	for at := f.v.At; ok && at < f.v.At+f.Bounds().Window(); at += time.Second {
		most = max(most, f.countSent(kind, "", at, at))
	}
	if most < busyLoopRate {
		return ""
	}
	what := map[record.Sending]string{record.Dials: "connection attempts", record.Watches: "new watches", record.Requests: "requests"}
	return fmt.Sprintf("It made up to %d %s a second, from %s on.", most, what[kind], record.Stamp(f.v.At))
}

func exitsOnError(f *failure) string {
	if f.v.Oracle != run.NoCrash.String() || !f.Outlives || f.faultStart == 0 {
		return ""
	}
	return fmt.Sprintf("It exited %s after the fault began.", rounded(f.v.At-f.faultStart))
}
