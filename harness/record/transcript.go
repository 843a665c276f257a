package record

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"time"
)

// TranscriptOptions say what a transcript shows. With the zero value it shows what happened to the clusters and how the manager reacted, to
// the millisecond.
type TranscriptOptions struct {
	// Updates adds each commit and each change of a view, which are most events of a run. It also lists each repeat of an event.
	Updates bool
	// Exact prints instants to the nanosecond.
	Exact bool
}

// Event is one event of a transcript. Cluster and Member are empty if the event is not specific to one.
type Event struct {
	At              time.Duration
	Cluster, Member string
	Text            string
}

// Events are the events of a transcript, in its order.
func (r *Record) Events(o TranscriptOptions) []Event {
	lines := r.transcriptLines(o)
	events := make([]Event, len(lines))
	for i, l := range lines {
		events[i] = l.Event
	}
	return events
}

// Transcript prints the record from its start to its end, one event per line:
//
//	[   1.200s] alpha     m1        leads (term 2)
//
// The columns are the instant, the cluster, the member and the event; an event may have no cluster or member. Lines of the same instant are
// sorted by the kind of event, then by cluster, member and text, so that their order does not depend on the Go scheduler.
//
// If an event keeps repeating while nothing else changes, only the first and the last are printed, and the last has their number.
func (r *Record) Transcript(o TranscriptOptions) string { return formatLines(r.transcriptLines(o), o) }

// transcriptLines are the recorded events and the stalls of the views, without repeats unless the options ask for all.
func (r *Record) transcriptLines(o TranscriptOptions) []line {
	all := append(r.lines(o), r.stallLines()...)
	sortLines(all)
	if o.Updates {
		return all
	}
	return foldRepeats(all)
}

func formatLines(lines []line, o TranscriptOptions) string {
	stamps := make([]string, len(lines))
	var stamp, cluster, member int
	for i, l := range lines {
		stamps[i] = Stamp(l.At)
		if o.Exact {
			stamps[i] = fmt.Sprintf("%d.%09ds", l.At/time.Second, l.At%time.Second)
		}
		stamp, cluster, member = max(stamp, len(stamps[i])), max(cluster, len(l.Cluster)), max(member, len(l.Member))
	}
	// With minimum widths, the columns of different transcripts have the same widths unless names are very long.
	stamp, cluster, member = max(stamp, 9), max(cluster, 9), max(member, 9)
	var text strings.Builder
	for i, l := range lines {
		fmt.Fprintf(&text, "[%*s] %-*s %-*s %s\n", stamp, stamps[i], cluster, l.Cluster, member, l.Member, l.Text)
	}
	return text.String()
}

// Digest is a short fingerprint of all recorded events, with updates and to the nanosecond: 16 hexadecimal digits of their
// SHA-256. Two runs with the same digest have the same transcript.
func (r *Record) Digest() string {
	full := TranscriptOptions{Updates: true, Exact: true}
	all := r.lines(full) // the stalls follow from these
	sortLines(all)
	sum := sha256.Sum256([]byte(formatLines(all, full)))
	return hex.EncodeToString(sum[:8])
}
