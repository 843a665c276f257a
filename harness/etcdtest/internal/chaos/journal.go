package chaos

import (
	"bytes"
	"encoding/json"
	"io"
)

// journalEntry is a row of the story. It replaces an earlier entry with the same index.
type journalEntry struct {
	Index int
	Row   row
	// Trigger is set instead by NoteTrigger.
	Trigger Trigger
}

// KeepJournal makes the run write each event as it happens or changes, so that its story survives the process.
func (r *Run) KeepJournal(w io.Writer) { r.journal = json.NewEncoder(w) }

// writeJournal adds an event to the journal, if there is one. The caller holds r.mu.
func (r *Run) writeJournal(e *event) {
	if r.journal != nil {
		_ = r.journal.Encode(journalEntry{Index: e.index, Row: e.row()}) // at worst, the story of a crash ends early
	}
}

// ReadStory returns the story in a journal, as far as it was written, and its last trigger.
func ReadStory(journal []byte) (story string, last Trigger) {
	var rows []row
	var entry journalEntry
	for decoder := json.NewDecoder(bytes.NewReader(journal)); decoder.Decode(&entry) == nil; {
		switch {
		case entry.Trigger != "":
			last = entry.Trigger
		case entry.Index < len(rows):
			rows[entry.Index] = entry.Row
		default:
			rows = append(rows, entry.Row)
		}
	}
	return formatStory(rows), last
}
