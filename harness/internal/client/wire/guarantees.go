package wire

import (
	"fmt"
	"slices"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// check checks a response against etcd's watch guarantees, and returns the violations:
//
//   - ordered: events come in the order of their revisions;
//   - unique: no event comes twice;
//   - atomic: the events of one revision come in one response;
//   - no event is older than the start revision, or is at or below the revision of an earlier progress response;
//   - resumable: no event is skipped. A single watch cannot reveal a skipped event, so all watches on the same key range are compared.
//
// The guarantees come from etcd's documentation ("KV API guarantees", section "Watch APIs").
func (w *watch) check(r *pb.WatchResponse) (problems []string) {
	from, before := w.reached, w.last
	var revisions []int64
	for _, e := range r.GetEvents() {
		revision, key := e.GetKv().GetModRevision(), string(e.GetKv().GetKey())
		switch {
		case revision == w.last && w.keys[key]:
			problems = append(problems, fmt.Sprintf("the event of key %s at revision %d came twice", key, revision))
		case revision < w.start:
			problems = append(problems, fmt.Sprintf("an event of revision %d came, from before the start revision %d", revision, w.start))
		case revision < w.last:
			problems = append(problems, fmt.Sprintf("an event of revision %d came after one of revision %d", revision, w.last))
		case revision == before && !w.fragments && len(revisions) == 0:
			problems = append(problems, fmt.Sprintf("the events of revision %d came in more than one response", revision))
		case revision <= from && revision > before:
			problems = append(problems, fmt.Sprintf("an event of revision %d came after progress of revision %d was announced", revision,
				from))
		}
		if revision > w.last {
			w.last, w.keys = revision, map[string]bool{}
			revisions = append(revisions, revision)
		}
		if revision == w.last {
			w.keys[key] = true
		}
	}
	w.reached = max(w.reached, w.last)
	if len(r.GetEvents()) == 0 && !r.GetCreated() {
		w.reached = max(w.reached, r.GetHeader().GetRevision())
	}
	if w.coverage != nil && w.reached > from {
		for _, lost := range w.coverage.add(from, w.reached, revisions) {
			problems = append(problems, fmt.Sprintf("the event of revision %d never came on a watch that should have delivered it", lost))
		}
	}
	return problems
}

// coverage records which revisions the watches on one key range have delivered. An event that one watch delivered and another skipped is
// lost.
type coverage struct {
	mu      sync.Mutex
	known   []int64    // the revisions that some watch has delivered events for, in order
	covered [][2]int64 // the revision spans (from, to] that some watch has covered; disjoint and in order
}

// add records that a watch advanced from one revision to another and delivered events for these revisions. It returns the revisions that
// this watch or an earlier one skipped.
func (c *coverage) add(from, to int64, revisions []int64) (lost []int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	first, _ := slices.BinarySearch(c.known, from+1)
	for _, k := range c.known[first:] {
		if k > to {
			break
		}
		if _, delivered := slices.BinarySearch(revisions, k); !delivered {
			lost = append(lost, k)
		}
	}
	for _, r := range revisions {
		i, found := slices.BinarySearch(c.known, r)
		if found || r <= from {
			continue
		}
		if c.covers(r) {
			lost = append(lost, r)
		}
		c.known = slices.Insert(c.known, i, r)
	}
	c.cover(from, to)
	return lost
}

func (c *coverage) covers(revision int64) bool {
	return slices.ContainsFunc(c.covered, func(s [2]int64) bool { return s[0] < revision && revision <= s[1] })
}

// cover adds a span and merges it with any spans that it touches.
func (c *coverage) cover(from, to int64) {
	i := 0
	for i < len(c.covered) && c.covered[i][1] < from {
		i++
	}
	j := i
	for j < len(c.covered) && c.covered[j][0] <= to {
		from, to = min(from, c.covered[j][0]), max(to, c.covered[j][1])
		j++
	}
	c.covered = slices.Replace(c.covered, i, j, [2]int64{from, to})
}
