package chaos

import (
	"fmt"
	"regexp"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

const (
	// FloodSize is how often a request must be repeated, with no pause and no change in etcd, to be a flood.
	FloodSize = 200
	// roundTrip is the longest gap between two requests that does not count as a pause.
	roundTrip = time.Millisecond
)

var digits = regexp.MustCompile(`[0-9*]`)

// traffic detects loops that send requests without a pause.
type traffic struct {
	answers   map[string][]answer // the responses that no repetition has followed yet, by message.identity
	revisions map[uint64]int64    // the newest revision of each cluster, by cluster id
	floods    []FloodingRequest   // in the order in which they began to flood etcd

	lastRequest time.Time
	burst       map[string]int // counts the requests since the last pause, by method and keys
	burstSize   int
	paced       time.Duration // the total time that pace has added, which is no pause of the client
}

// FloodingRequest is a request that was repeated FloodSize times.
type FloodingRequest struct {
	// ID is the same in every run in which this line of code floods etcd with this request. Text describes the request.
	ID, Text string
}

// answer records etcd's response to a request, so that an identical request right after it counts as a repetition. Identical requests that
// several goroutines send concurrently do not follow a response, and so are not repetitions.
type answer struct {
	at      time.Time
	paced   time.Duration
	repeats int
}

// identity returns a string that is equal for a request and its repetitions.
func (m *message) identity() string {
	return fmt.Sprint(m.cluster.Name(), m.number, m.event.what, m.event.site, m.revision, m.lease)
}

// countRepeat sets m.repeats, which counts how often the request has been repeated right after its response, and records a flood when that
// reaches FloodSize. The caller holds r.mu.
func (r *Run) countRepeat(m *message) {
	t := &r.traffic
	m.chain = m.identity()
	isOld := func(a answer) bool { return time.Since(a.at)-(t.paced-a.paced) > roundTrip }
	answers := slices.DeleteFunc(t.answers[m.chain], isOld)
	if len(answers) > 0 {
		m.repeats = answers[0].repeats + 1
		answers = answers[1:]
	}
	t.answers[m.chain] = answers

	if m.repeats != FloodSize || r.clock.finished {
		return
	}
	// A number in the key may differ between runs. The key of a renewal is the ID of its lease.
	id := m.method + " " + m.site + " " + digits.ReplaceAllString(m.key, "")
	if !slices.ContainsFunc(t.floods, func(f FloodingRequest) bool { return f.ID == id }) {
		t.floods = append(t.floods, FloodingRequest{ID: id, Text: m.String()})
	}
}

// noteAnswer records that etcd has answered a request. A response with a new revision resets all counts of repetitions. response is nil for
// an error.
func (r *Run) noteAnswer(m *message, response any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := &r.traffic
	if response, ok := response.(interface{ GetHeader() *pb.ResponseHeader }); ok {
		header := response.GetHeader()
		if header.GetRevision() > t.revisions[header.GetClusterId()] {
			t.revisions[header.GetClusterId()] = header.GetRevision()
			clear(t.answers)
			return
		}
	}
	// Granting a lease changes etcd without raising the revision, so another grant is not a repetition.
	if _, granted := response.(*pb.LeaseGrantResponse); !granted {
		t.answers[m.chain] = append(t.answers[m.chain], answer{time.Now(), t.paced, m.repeats})
	}
}

// pace sleeps before a request if more than FloodSize requests have come without a pause, because such a loop would otherwise stop virtual
// time. All other requests take no virtual time, so the code under test may hold a mutex across them.
func (r *Run) pace(m *message) {
	var pause time.Duration
	r.locked(func() {
		r.observer.onRequest(m)
		r.countRepeat(m)
		t := &r.traffic
		if time.Since(t.lastRequest) >= roundTrip {
			t.burst = map[string]int{}
			t.burstSize = 0
		}
		t.burstSize++
		t.burst[m.event.what]++

		if t.burstSize > FloodSize {
			// The pause grows while one request is repeated, so that an endless loop stays cheap.
			pause = max(roundTrip, time.Duration(t.burst[m.event.what])*time.Microsecond)
		}
		from := later(t.lastRequest, time.Now())
		t.lastRequest = later(from, time.Now().Add(pause))
		t.paced += t.lastRequest.Sub(from)
	})
	time.Sleep(pause)
}
