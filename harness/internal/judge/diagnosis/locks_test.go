package diagnosis

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/judge/check"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// twoInstances is a hand-written record of a one-minute run, in which two instances of a program have leases with a TTL of 10 s. Its
// methods take times in whole seconds.
type twoInstances struct{ first, second *record.Record }

func newTwoInstances() twoInstances {
	run := &record.Run{
		Timing: bound.Production(), Clusters: []record.Cluster{{Name: "alpha", Members: []string{"m1"}}},
		Leaders: []record.Leader{{Cluster: "alpha", Member: "m1"}}, End: time.Minute,
	}
	run.Timing.LeaseTTL = 10 * time.Second
	instance := func(n int) *record.Record {
		return &record.Record{
			Run: run, Manager: n, Outlives: true, Tenures: []record.Tenure{{Cluster: "alpha", To: -1}}, ManagerClose: -1, ManagerClosed: -1,
		}
	}
	h := twoInstances{instance(1), instance(2)}
	h.first.Others = []*record.Record{h.second}
	return h
}

func second(n int) time.Duration { return time.Duration(n) * time.Second }

// queue gives the instance m a key in the lock's queue during a period. renewed is the time at which m last renews that key's lease.
func (h twoInstances) queue(m *record.Record, key string, from, renewed, to int) {
	id := int64(len(m.Leases) + 1)
	m.Leases = append(m.Leases, record.Lease{Cluster: "alpha", ID: id, Manager: m.Manager, At: second(from), Renewed: second(renewed)})
	m.Holdings = append(m.Holdings, record.Holding{Cluster: "alpha", Key: key, Lease: id, Created: id, From: second(from), To: second(to)})
}

func (h twoInstances) work(m *record.Record, from, to int) {
	for at := from; at <= to; at++ {
		m.Work = append(m.Work, record.Work{From: second(at), To: second(at), Line: "working"})
	}
}

func TestWorkWithoutTheLockIsDiagnosedByItsKey(t *testing.T) {
	for _, c := range []struct {
		name, want, evidence string
		hint                 bool // whether the evidence must suggest a narrower --works pattern
		history              func(h twoInstances)
	}{
		{
			"diagnoses lock-held-too-long if the holder works on after its lease expired",
			"lock-held-too-long", "after its key was gone", false, func(h twoInstances) {
				h.queue(h.first, "/l/1", 1, 10, 20)
				h.work(h.first, 2, 25)
			},
		},
		{"gives no diagnosis if another client deleted the holder's key", "", "after its key was gone", false, func(h twoInstances) {
			h.queue(h.first, "/l/1", 1, 19, 20)
			h.work(h.first, 2, 22)
		}},
		{
			"diagnoses lock-not-checked if an instance works while it waits in the queue",
			"lock-not-checked", "while instance 1 held the lock", true, func(h twoInstances) {
				h.queue(h.first, "/l/1", 1, 59, -1)
				h.queue(h.second, "/l/2", 3, 59, -1)
				h.work(h.second, 4, 25)
			},
		},
		{
			"diagnoses lock-not-checked if an instance starts to work as soon as its wait has failed",
			"lock-not-checked", "while instance 1 held the lock", false, func(h twoInstances) {
				h.queue(h.first, "/l/1", 1, 59, -1)
				h.queue(h.second, "/l/2", 3, 10, 20)
				h.work(h.second, 22, 25)
			},
		},
		{
			"diagnoses expired-waiter if an instance works after its lease expired in the queue",
			"expired-waiter", "while no instance held the lock", false, func(h twoInstances) {
				h.queue(h.first, "/l/1", 1, 29, 30)
				h.queue(h.second, "/l/2", 3, 10, 20)
				// The second instance gets a new lease at 25 s, but does not use it for the lock.
				h.first.Leases = append(h.first.Leases, record.Lease{Cluster: "alpha", ID: 9, Manager: 2, At: second(25)})
				h.work(h.second, 31, 35)
			},
		},
		{
			"gives no diagnosis if a restore brought back the key of a former holder",
			"", "while instance 1 held the lock", true, func(h twoInstances) {
				h.first.Restores = []record.Restore{{Cluster: "alpha", At: second(20)}}
				h.queue(h.first, "/l/1", 20, 20, 30)
				h.work(h.second, 21, 25)
			},
		},
		{
			"diagnoses lock-without-lease if the holder rewrote its key without a lease",
			"lock-without-lease", "while its key /l/1 had no lease", false, func(h twoInstances) {
				h.first.Holdings = []record.Holding{{Cluster: "alpha", Key: "/l/1", Created: 1, From: second(6), To: -1}}
				log := delivery.New()
				log.Locks = []delivery.Range{{Key: "/l/", End: "/l0"}}
				log.RecordResponse(1, &pb.PutRequest{Key: []byte("/l/1")}, &pb.PutResponse{})
				log.Marks[0].At = second(1) // The put precedes the harness's discovery of the lock.
				h.first.Deliveries = map[string]*delivery.Log{"alpha": log}
				h.work(h.first, 4, 25)
			},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := newTwoInstances()
			h.first.Lock = record.Lock{Cluster: "alpha", Key: "/l/", End: "/l0"}
			c.history(h)
			verdicts := check.JudgeBy(h.first, check.OneOwner{})
			Apply(h.first, verdicts)
			v := verdicts[0]
			require.Equal(t, c.want, v.Diagnosis, v)
			require.Contains(t, v.Evidence, c.evidence)
			require.Equal(t, c.hint, strings.Contains(v.Evidence, "narrow --works"), v)
		})
	}
}

// The harness sees a program's request only after it has crossed the faulty connection. A program that seems never to ask for a new lease
// may therefore have asked, and must not be blamed for that while its request may be stuck.
func TestLeaseRequestMayBeOnItsWay(t *testing.T) {
	dies := func(halfOpen bool, to int) func(*record.Record) {
		return func(r *record.Record) {
			r.Connections = []delivery.Connection{{Cluster: "alpha", Member: "m1", Closed: -1, Since: second(10)}}
			r.Faults[0] = record.Fault{From: second(11), To: second(to), Scope: record.Scope{
				Cluster: "alpha", Strands: halfOpen, Members: []record.Touched{{Member: "m1", Effect: record.Unreachable | record.Silent}},
			}}
		}
	}
	pings := func(r *record.Record) {
		dies(true, 30)(r)
		r.Connections[0].Pings = []time.Duration{second(20)}
	}
	dials := func(r *record.Record) { r.Traffic = []delivery.Traffic{{Cluster: "alpha", Second: 40, Dials: 1}} }
	for name, c := range map[string]struct {
		history func(*record.Record)
		want    string
	}{
		"diagnoses lease-not-replaced if the program sends nothing":            {func(*record.Record) {}, "lease-not-replaced"},
		"diagnoses lease-not-replaced if the program's connection works again": {dies(false, 30), "lease-not-replaced"},
		"diagnoses no-keepalive if the program's connection is still dead":     {dies(false, -1), "no-keepalive"},
		"diagnoses no-keepalive if the program's connection stays half-open":   {dies(true, 30), "no-keepalive"},
		"gives no diagnosis if the program pings its dead connection":          {pings, ""},
		"gives no diagnosis if the program is still dialing":                   {dials, ""},
	} {
		t.Run(name, func(t *testing.T) {
			r := newTwoInstances().first
			r.Leases = []record.Lease{{Cluster: "alpha", ID: 1, Manager: 1, Renewed: second(10)}}
			r.Faults = []record.Fault{{Name: "Reset", From: second(11), To: second(30), Scope: record.Scope{Cluster: "alpha"}}}
			r.Keys = []record.Keys{{Cluster: "alpha", At: second(20), Missing: []string{"/key"}}}
			c.history(r)
			verdicts := []record.Verdict{{
				Outcome: record.Failed, Rule: rule.OwnKeyLate, Trigger: rule.LeaseLost, Cluster: "alpha", At: second(42), Evidence: "gone",
			}}
			Apply(r, verdicts)
			require.Equal(t, c.want, verdicts[0].Diagnosis)
		})
	}
}
