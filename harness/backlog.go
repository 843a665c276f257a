package harness

import (
	"github.com/stormwatch/stormwatch/harness/internal/client/program"
	"github.com/stormwatch/stormwatch/harness/internal/judge/evidence"
	"github.com/stormwatch/stormwatch/harness/internal/judge/objects"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/record"
)

// drainBacklog ends the work of a Kubernetes controller, waits until the controller has done the rest, and lists its objects.
func (w *World) drainBacklog() {
	if w.managers.EndWork() {
		w.collect(w.newWait(evidence.Drain, nil), nil)
		w.managers.ListObjects()
	}
}

// annotateStuck makes a controller look at its stuck objects again. That may repair them, so it comes after the user's check.
func (w *World) annotateStuck() {
	if w.candidate.kind().Exec.Kubernetes {
		w.managers.Provoke(record.Annotated, objects.Of(w.Snapshot()).Stuck())
		w.managers.Provoke(record.Deleted, objects.Of(w.Snapshot()).Controls())
	}
}

// awaitCheckOfController goes on with a check that has failed, for as long as the controller may still retry, or has a backlog.
func (w *World) awaitCheckOfController(result program.CheckResult) (_ program.CheckResult, skip run.SkipError) {
	for limit := w.Elapsed() + objects.DrainTimeout; result.Failure != "" && !result.Broken && skip == ""; {
		r := w.Snapshot()
		healed, _ := catchUpPeriod(r)
		switch until := max(objects.LastProgress(r)+objects.IdleTime, healed+objects.RetryTime); {
		case until <= r.End:
			return result, ""
		case limit <= r.End:
			return result, run.SkipError("the controller had not worked off its backlog; the check still failed: " + result.Failure)
		default:
			result, skip = w.awaitCheck(min(until, limit))
		}
	}
	return result, skip
}
