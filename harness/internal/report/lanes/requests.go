package lanes

import (
	"fmt"
	"slices"

	"github.com/stormwatch/stormwatch/harness/report"
)

const (
	requestsHeight = 26
	successHeight  = 8 // the upper part of the lane; requests that waited or failed are in the lower part
	// maxRequestShapes is the most shapes that a lane has for each outcome.
	maxRequestShapes = 100
)

// requestLane is the lane of a manager's requests to one cluster.
type requestLane struct {
	byOutcome  map[report.RequestOutcome][]requestSeries
	unrecorded span // the period after the history became full; zero if the history is complete
}

// requestSeries is one request or several. They were sent during sent, and the last response came at end.
type requestSeries struct {
	sent  span
	end   float64
	count int
	text  string
}

// requestsOf builds the lane from the lines of the transcript that stand for requests.
func requestsOf(r *report.Record, manager int, cluster string) requestLane {
	lane := requestLane{byOutcome: map[report.RequestOutcome][]requestSeries{}}
	for _, e := range r.Transcript {
		q := e.Requests
		switch {
		case q.Manager != manager || e.Cluster != cluster:
		case q.Outcome == report.RequestsUnrecorded:
			lane.unrecorded = span{e.At, r.End}
		default:
			lane.byOutcome[q.Outcome] = append(lane.byOutcome[q.Outcome], requestSeries{span{e.At, q.Last}, q.End, q.Count, e.Text})
		}
	}
	return lane
}

// condenseRequests returns at most maxRequestShapes series. If there are more, it joins those that begin close to each other.
func condenseRequests(all []requestSeries) (joined []requestSeries) {
	if len(all) <= maxRequestShapes {
		return all
	}
	window := (all[len(all)-1].sent.from - all[0].sent.from) / (maxRequestShapes - 1)
	for _, s := range all {
		if len(joined) == 0 || s.sent.from-joined[len(joined)-1].sent.from > window {
			joined = append(joined, s)
			continue
		}
		last := &joined[len(joined)-1]
		last.sent.to, last.end, last.count = max(last.sent.to, s.sent.to), max(last.end, s.end), last.count+s.count
		last.text = plural(last.count, "request") + ", which the transcript lists"
	}
	return joined
}

// requests draws the lane of a manager's requests. A request is a bar that lasts until its response. A series is a dotted line from its
// first request to the bar of its last one, because the history does not have the times of the others.
func (c *canvas) requests(lane requestLane) {
	if len(lane.byOutcome) == 0 {
		return
	}
	y := c.lane(requestsHeight)
	c.name("name", y+requestsHeight/2+baseline, "requests")
	if u := lane.unrecorded; u.length() > 0 {
		c.band("unrecorded", u.from, u.to, y, requestsHeight, "the history is full: these requests are not recorded")
		c.label("on says", u.from, u.to, y+requestsHeight/2+baseline, "not recorded: the history is full", "not recorded")
	}

	var labelled []span
	for _, outcome := range []report.RequestOutcome{report.RequestsNormal, report.RequestsWaited, report.RequestsFailed} {
		top, height := y+successHeight+3, requestsHeight-successHeight-4
		if outcome == report.RequestsNormal {
			top, height = y, successHeight
		}
		shown := slices.DeleteFunc(slices.Clone(lane.byOutcome[outcome]), func(s requestSeries) bool { return s.end < c.begin })
		shown = condenseRequests(shown)
		c.dottedLines(shown, outcome, top+height/2)
		for _, s := range shown {
			c.requestSeries(s, outcome, top, height)

			wait := span{s.sent.to, s.end}
			isTaken := slices.ContainsFunc(labelled, func(other span) bool { return other.overlap(wait).length() > 0 })
			if outcome != report.RequestsNormal && s.count == 1 && wait.length() > 0 && !isTaken {
				labelled = append(labelled, wait)
				c.label("on", wait.from, wait.to, top+height/2+baseline, waitText(outcome, wait), shortTime(wait.length()))
			}
		}
	}
}

// dottedLines draws the periods in which the series were sent. It merges those that overlap, whose dots would add up to a solid line.
func (c *canvas) dottedLines(all []requestSeries, outcome report.RequestOutcome, y int) {
	var periods []span
	for _, s := range all {
		if s.sent.length() > 0 {
			periods = append(periods, s.sent)
		}
	}
	for _, p := range mergeSpans(periods) {
		c.path("request "+string(outcome)+" series", fmt.Sprintf("M%s %dH%s", number(p.from), y, number(p.to)), "")
	}
}

func (c *canvas) requestSeries(s requestSeries, outcome report.RequestOutcome, y, height int) {
	class := "request " + string(outcome)
	// A rectangle without a width is not drawn, so strokes mark the times at which the requests were sent.
	c.path(class, strokes([]float64{s.sent.from, s.sent.to}, y, height), "")
	if outcome != report.RequestsNormal && s.end > s.sent.to {
		c.band(class, s.sent.to, s.end, y, height, "")
	}
	c.band("tip-area", s.sent.from, max(s.end, s.sent.from+0.1), y, height, s.text)
}

func waitText(outcome report.RequestOutcome, wait span) string {
	if outcome == report.RequestsFailed {
		return "failed after " + shortTime(wait.length())
	}
	return "waited " + shortTime(wait.length())
}

// describe returns a sentence about the lane for [Words], or nothing if the lane is empty. It begins with the label of.
func (l requestLane) describe(of string) []string {
	if len(l.byOutcome) == 0 {
		return nil
	}
	counts, total := map[report.RequestOutcome]int{}, 0
	for outcome, all := range l.byOutcome {
		for _, s := range all {
			counts[outcome] += s.count
			total += s.count
		}
	}
	text := fmt.Sprintf("%s: of %s, %d failed and %d more waited", of, plural(total, "request"), counts[report.RequestsFailed],
		counts[report.RequestsWaited])
	if l.unrecorded.length() > 0 {
		text += "; requests were not recorded " + spanText(l.unrecorded)
	}
	return []string{text + "."}
}

// hasRequests reports whether the picture of a run has a lane of requests.
func hasRequests(run report.Run) bool {
	return run.Record != nil && slices.ContainsFunc(run.Record.Transcript, func(e report.Entry) bool { return e.Requests.Manager > 0 })
}
