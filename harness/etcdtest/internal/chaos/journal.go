package chaos

import (
	"bytes"
	"encoding/json"
	"io"
)

// journalEntry is one record in the journal, the file from which the parent process recovers the story of a crashed run. An entry replaces
// any earlier entry with the same Index.
type journalEntry struct {
	Index int
	Row   row
	// Trigger is set in the entries that NoteTrigger writes, which have no Row.
	Trigger Trigger
}

// KeepJournal makes the run write each event as it happens or changes, so that its story survives the process.
func (r *Run) KeepJournal(w io.Writer) { r.journal = json.NewEncoder(w) }

// writeJournal adds an event to the journal, if there is one. The caller holds r.mu.
func (r *Run) writeJournal(e *event) {
	if r.journal != nil {
		_ = r.journal.Encode(journalEntry{Index: e.index, Row: e.row()}) // if this fails, only the story of a crash is incomplete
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
