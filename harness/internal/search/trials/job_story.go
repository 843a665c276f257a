package trials

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// contextLines is how many lines the story of a long run shows around its start, its end, its fault and its first repeated write.
const contextLines = 5

// story returns the step-by-step account of a trial that is printed with its failure. It shows the first two runs of the job, the first
// rerun that wrote to etcd, the first run with a lease revocation, and the last run.
func (l *jobLog) story(fault Fault, hideSecrets func(string) string) (lines []record.StoryLine) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if fault.Name == "RefuseConnections" {
		action := "connects" + l.place(fault.Cluster)
		lines = append(lines, record.StoryLine{Actor: "run 1", Action: action, Result: "etcd is unreachable", Fault: true})
	}

	w := storyWriter{fault: fault.Name, hideSecrets: hideSecrets, place: l.place, writes: map[string]*event{}}
	shown := []int{0, 1, 1 + slices.IndexFunc(l.runs[1:], (*runLog).hasWritten), len(l.runs) - 1}
	shown = append(shown, slices.IndexFunc(l.runs, func(r *runLog) bool { return r.revoked }))
	previous := 0
	for i, r := range l.runs {
		if !slices.Contains(shown, i) {
			continue
		}

		if omitted := i - previous - 1; omitted > 0 {
			took := (r.began - l.runs[previous+1].began).Round(time.Second)
			runs := format.Plural(omitted, "more run", "more runs")
			lines = append(lines, record.StoryLine{Action: fmt.Sprintf("(%s in %v)", runs, took)})
		}
		lines = append(lines, w.linesOf(r)...)
		previous = i
	}

	return lines
}

// place returns " in " and the cluster's name, for the end of a phrase. It returns "" if the job has only one cluster.
func (l *jobLog) place(cluster string) string {
	if l.clusters < 2 {
		return ""
	}
	return " in " + cluster
}

// storyWriter formats the events of a job's log as lines of a story.
type storyWriter struct {
	fault       string
	hideSecrets func(string) string
	place       func(cluster string) string
	writes      map[string]*event // the last write with each StoryLine.Action
}

func (w *storyWriter) linesOf(r *runLog) []record.StoryLine {
	var lines []record.StoryLine
	firstRepeat := 0
	for i, e := range r.events {
		line := w.lineOf(e)
		if e.wrote {
			earlier := w.writes[line.Action]
			if earlier != nil && (earlier.Actor != e.Actor || earlier.Fault) {
				line.Result += fmt.Sprintf(", written before in step %d", earlier.Step)
				firstRepeat = cmp.Or(firstRepeat, i)
			}
			w.writes[line.Action] = e
		}
		lines = append(lines, line)
	}

	firstFault := slices.IndexFunc(r.events, func(e *event) bool { return e.Fault })
	return abridge(lines, 0, firstFault, firstRepeat, len(lines)-1)
}

func (w *storyWriter) lineOf(e *event) record.StoryLine {
	line := e.StoryLine
	if e.Step == 0 {
		return line
	}

	line.Action = e.request.Method
	if keys := e.request.Keys; keys.Key != "" {
		keys.Key = w.hideSecrets(keys.Key)
		line.Action += " " + keys.String()
	}
	line.Action += w.place(e.cluster)

	line.Result = cmp.Or(w.hideSecrets(e.Result), "no response")
	switch {
	case !e.Fault:
	case w.fault == "KillJob": // the line for the job's exit is marked as the fault instead
		line.Fault = false
	case w.fault == "KillJobBefore":
		line.Fault = false
		line.Result = "never arrives"
	case w.fault == "LoseResponse":
		line.Result = "response lost (" + line.Result + ")"
	case w.fault == "StallRead":
		line.Result = "times out"
	default:
		line.Result = "refused"
	}
	return line
}

// abridge shortens a story. It keeps the lines near the given indexes and all lines that are not requests, and replaces each long stretch
// of other lines with a count.
func abridge(lines []record.StoryLine, indexes ...int) (short []record.StoryLine) {
	isShown := func(i int) bool {
		return lines[i].Step == 0 || slices.ContainsFunc(indexes, func(at int) bool { return max(at-i, i-at) <= contextLines })
	}

	next := 0
	for i := range lines {
		if !isShown(i) {
			continue
		}

		if omitted := i - next; omitted > contextLines {
			short = append(short, record.StoryLine{Action: fmt.Sprintf("(%d more steps)", omitted)})
			next = i
		}
		short = append(short, lines[next:i+1]...)
		next = i + 1
	}

	return short
}
