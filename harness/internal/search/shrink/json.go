package shrink

import (
	"time"

	"github.com/stormwatch/stormwatch/harness/report"
)

// jsonFormat is the format of the object that shrink --json writes.
const jsonFormat = "stormwatch.shrunk/1"

// JSON is the object that shrink --json writes. Times are in milliseconds. docs/reference/file-formats.md documents the fields.
type JSON struct {
	Format   string `json:"format"`
	Schedule string `json:"schedule"`
	Engine   string `json:"engine"`
	Manager  string `json:"manager"`
	Workload string `json:"workload"`
	Seed     uint64 `json:"seed"`
	Check    string `json:"oracle"`
	Evidence string `json:"evidence"`
	Tries    int    `json:"tries"`
	// Limited is set if shrinking reached --tries, and Interrupted if the user stopped it. In either case a smaller schedule may exist.
	Limited     bool       `json:"limited"`
	Interrupted bool       `json:"interrupted"`
	Cause       *jsonCause `json:"cause"`
	Again       string     `json:"again"`
	File        string     `json:"file,omitempty"`
	GoTest      string     `json:"go_test"`
}

// jsonCause says when the failure became inevitable.
type jsonCause struct {
	From float64 `json:"from_ms"`
	Kind string  `json:"kind"`
	Text string  `json:"text"`
}

// JSON converts the result for shrink --json. again is the command that runs the schedule, and file is its file, if any.
func (found Found) JSON(engine, again, file string) JSON {
	s := JSON{
		Format: jsonFormat, Schedule: found.Schedule.String(), Engine: engine, Manager: found.Result.Manager,
		Workload: found.Result.Workload,
		Seed:     found.Result.Seed, Check: found.Check, Tries: found.Tries, Limited: found.Limited, Again: again, File: file,
		GoTest:   string(found.GoTest()),
		Evidence: found.Verdict().Evidence,
	}
	if c := found.Cause; c.Text != "" {
		s.Cause = &jsonCause{From: float64(c.From.Round(time.Millisecond).Milliseconds()), Kind: c.Kind, Text: c.Text}
	}
	return s
}

// Inevitable returns the time at which a failure became inevitable, for the HTML report. A schedule counts time from when the manager was
// ready, and the report from the start of the run, so Inevitable converts between them.
func (found Found) Inevitable() *report.Inevitable {
	at := found.Cause.From
	if ready := found.Result.Record.ManagerReady; ready > 0 {
		at += ready
	}
	return &report.Inevitable{At: float64(at.Milliseconds()), Text: found.Cause.Text}
}
