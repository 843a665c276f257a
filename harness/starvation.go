package harness

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/trouble"
	"github.com/stormwatch/stormwatch/harness/record"
)

// recordStarvation records that the control client had no answer for some time, which no fault explains. The earliest counts.
func (w *World) recordStarvation(began, length time.Duration) {
	if w.starvation != nil && w.starvation.At <= began {
		return
	}

	w.starvation = &StalledError{Late: length, Slack: w.Timing().Slack, At: began, before: w.run.Recorder.Until(began), starved: true}
}

// withStarvation returns the stall of a finished run, given the one that watchStalls has found. Either may be nil.
func (w *World) withStarvation(r *record.Record, measured *StalledError) *StalledError {
	for _, outage := range outagesWithoutFault(r) {
		w.recordStarvation(outage.From, outage.Length())
	}
	if w.starvation == nil {
		return measured
	}

	if measured != nil && measured.before.End < w.starvation.before.End {
		w.starvation.before = measured.before
	}
	return w.starvation
}

// outagesWithoutFault returns when the machine kept the control client from reading a cluster that had had no fault. An election explains
// a short outage. So might the manager's endpoints or credentials, unless the workload's writes, which bypass them, were slow too.
func outagesWithoutFault(r *record.Record) []trouble.Span {
	if r.Timing.Slack == 0 {
		return nil
	}

	var outages []trouble.Span
	for _, cluster := range r.Clusters {
		for _, outage := range r.Trouble(cluster.Name).Unreadable {
			hadFault := slices.ContainsFunc(r.FaultsOn(cluster.Name), func(f record.Fault) bool { return f.From <= outage.To })
			if hadFault || outage.Length() <= r.Bounds().Election() {
				continue
			}

			if slowestWrite(r, cluster.Name, outage) > r.Timing.Slack/2 {
				outages = append(outages, outage)
			}
		}
	}
	return outages
}

// slowestWrite returns how long the slowest write to a cluster took, among those that overlap a span.
func slowestWrite(r *record.Record, cluster string, during trouble.Span) time.Duration {
	var slowest time.Duration
	for _, c := range r.Commits {
		if c.Cluster == cluster && c.Begun < during.To && during.From < c.At {
			slowest = max(slowest, c.At-c.Begun)
		}
	}
	return slowest
}
