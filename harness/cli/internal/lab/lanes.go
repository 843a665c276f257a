package lab

import (
	"fmt"
	"net/http"
	"strconv"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge/check"
	"github.com/stormwatch/stormwatch/harness/internal/report/lanes"
	"github.com/stormwatch/stormwatch/harness/report"
)

// These are the limits of the timeline image: the seconds that it shows, and its width in pixels.
const (
	maxSeconds, minSeconds = 24 * 3600, 5
	maxWidth, minWidth     = 4000, 300
)

// getLanes responds with an SVG timeline of the session's most recent seconds.
func (s *session) getLanes(w http.ResponseWriter, r *http.Request) {
	last, err := queryInt(r, "last", 60, minSeconds, maxSeconds)
	if err != nil {
		writeError(w, http.StatusBadRequest, err)
		return
	}
	width, err := queryInt(r, "width", 1100, minWidth, maxWidth)
	if err != nil {
		writeError(w, http.StatusBadRequest, err)
		return
	}
	run := report.NewRun(s.snapshot(), "")
	from := max(0, run.Record.End-1000*float64(last))
	w.Header().Set("Content-Type", "image/svg+xml")
	// a write error only means that the HTTP client has disconnected
	_ = lanes.Draw(w, run, lanes.Options{From: from, Begin: from, Width: width})
}

// queryInt returns the named integer parameter of the URL's query, or fallback if it is absent. The value must be from least to most.
func queryInt(r *http.Request, name string, fallback, least, most int) (int, error) {
	text := r.URL.Query().Get(name)
	if text == "" {
		return fallback, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < least || n > most {
		return 0, fmt.Errorf("%s=%s: want a number from %d to %d", name, text, least, most)
	}
	return n, nil
}

// snapshot returns the session's result so far, for display. Only the freshness and isolation checks are judged; the others run at the end.
func (s *session) snapshot() *harness.Result {
	r := &harness.Result{
		Scenario: "lab", Engine: s.engine, Manager: s.candidate.Name, Workload: s.workload().Name, Seed: s.options.Seed,
		Record: s.world.Snapshot(),
	}
	r.Virtual = r.Record.End
	r.Verdicts = check.JudgeBy(r.Record, check.Freshness{}, check.Isolation{})
	return r
}
