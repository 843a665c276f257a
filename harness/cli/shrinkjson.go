package cli

import (
	"time"

	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/internal/search/shrink"
)

// shrinkResultFormat is the format of the object that shrink --json writes.
const shrinkResultFormat = "stormwatch.shrunk/1"

// shrinkResult is the object that shrink --json writes. Times are in milliseconds. docs/reference/file-formats.md documents the fields.
type shrinkResult struct {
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
	Limited     bool         `json:"limited"`
	Interrupted bool         `json:"interrupted"`
	Cause       *shrinkCause `json:"cause"`
	Again       string       `json:"again"`
	File        string       `json:"file,omitempty"`
	GoTest      string       `json:"go_test"`
}

// shrinkCause says when the failure became inevitable.
type shrinkCause struct {
	From float64 `json:"from_ms"`
	Kind string  `json:"kind"`
	Text string  `json:"text"`
}

// newShrinkResult converts a result for JSON. again is the command that runs the schedule, and file is its file, if any.
func newShrinkResult(found shrink.Found, e runner.Engine, again, file string) shrinkResult {
	s := shrinkResult{
		Format: shrinkResultFormat, Schedule: found.Schedule.String(), Engine: e.String(), Manager: found.Result.Manager,
		Workload: found.Result.Workload,
		Seed:     found.Result.Seed, Check: found.Check, Tries: found.Tries, Limited: found.Limited, Again: again, File: file,
		GoTest:   string(found.GoTest()),
		Evidence: found.Verdict().Evidence,
	}
	if c := found.Cause; c.Text != "" {
		s.Cause = &shrinkCause{From: float64(c.From.Round(time.Millisecond).Milliseconds()), Kind: c.Kind, Text: c.Text}
	}
	return s
}
