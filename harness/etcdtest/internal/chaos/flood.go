package chaos

import (
	"fmt"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

const (
	// FloodSize is how often a request must be repeated, with no pause and no change in etcd, to be a flood.
	FloodSize = 200
	// roundTrip is the longest time between two requests that is no pause.
	roundTrip = time.Millisecond
)

// traffic follows the loops that do not pause.
type traffic struct {
	answers   map[string][]answer // those that no repetition has followed yet, by the identity of their request
	revisions map[uint64]int64    // the newest of each cluster, by its id
	flood     string              // the first request that has flooded etcd

	lastRequest time.Time
	burst       map[string]int // the requests since the last pause, by their method and keys
	burstSize   int
	paced       time.Duration // the sum of the pauses that pace has made
}

// answer is etcd's response to the last of a chain of repetitions. Goroutines that send one request side by side form no chain.
type answer struct {
	at      time.Time
	paced   time.Duration
	repeats int
}

// identity is the same for a request and its repetitions.
func (m *message) identity() string {
	return fmt.Sprint(m.cluster.Name(), m.number, m.event.what, m.event.site, m.revision, m.lease)
}

// countRepeat adds a request to the chain that it continues, if any. The caller holds r.mu.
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

	if m.repeats == FloodSize && t.flood == "" && !r.clock.finished {
		t.flood = m.String()
		r.gaps[Flood] = fmt.Sprintf("%s, in the run %s", m, r.plan)
	}
}

// noteAnswer notes that etcd has answered a request. response is nil for an error.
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
	if _, granted := response.(*pb.LeaseGrantResponse); !granted { // a new lease is a change without a revision
		t.answers[m.chain] = append(t.answers[m.chain], answer{time.Now(), t.paced, m.repeats})
	}
}

// pace lets time pass in a loop without a pause, which would stop the clock. Other requests take no time, so a mutex may be held over them.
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
