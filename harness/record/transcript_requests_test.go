package record

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
)

// requestAt returns a request that m1 has answered at once.
func requestAt(at time.Duration, method, key string, leases ...int64) delivery.Request {
	return delivery.Request{
		Method: method, Key: key, Site: "shop.go:29", Members: []string{"m1"}, Leases: leases, Count: 1, At: at, Last: at, Done: at,
		Writes: strings.HasSuffix(method, "Put") || method == "Delete", OpensWatch: method == "Watch",
		EndsWatch: method == "Watch ends",
	}
}

func recordOfLog(log *delivery.Log) *Record {
	r := Empty()
	r.End = 60 * s
	r.Deliveries["alpha"] = log
	return r
}

// registrationLog returns the log of a client that registers a key at 1 s, and removes it at 9 s.
func registrationLog() *delivery.Log {
	return &delivery.Log{
		Requests: []delivery.Request{
			requestAt(s, "LeaseGrant", "a1", 0xa1), requestAt(s, "CompareAndPut", "/k", 0xa1),
			requestAt(9*s, "Delete", "/k"), requestAt(9*s, "LeaseRevoke", "a1", 0xa1),
		},
		LeaseEvents: []delivery.LeaseEvent{
			{At: s, Action: delivery.GrantLease, Lease: 0xa1, TTL: 10 * s},
			{At: s, Action: delivery.PutKey, Keys: delivery.Range{Key: "/k"}, Lease: 0xa1},
			{At: 9 * s, Action: delivery.DeleteKeys, Keys: delivery.Range{Key: "/k"}},
			{At: 9 * s, Action: delivery.RevokeLease, Lease: 0xa1},
		},
	}
}

func TestRequestsReplaceTheLinesOfLeases(t *testing.T) {
	r := recordOfLog(registrationLog())
	r.ManagerClose = 9 * s

	require.Equal(t, []string{
		"1.000s m1 → LeaseGrant a1: ok shop.go:29",
		"1.000s m1 → CompareAndPut /k (lease a1): ok shop.go:29",
		"9.000s manager closing",
		"9.000s m1 → Delete /k: ok shop.go:29",
		"9.000s m1 → LeaseRevoke a1: ok shop.go:29",
		"60.000s end",
	}, plainLines(r))
	require.Contains(t, r.Transcript(TranscriptOptions{Updates: true}), "was granted lease a1")
}

func TestLeaseLineStaysIfNoRequestShowsIt(t *testing.T) {
	for want, change := range map[string]func(*delivery.Log){
		"put /j (lease a1)":      func(l *delivery.Log) { l.LeaseEvents[1].Keys.Key = "/j" }, // the second key of a transaction
		"put /k without a lease": func(l *delivery.Log) { l.LeaseEvents[1].Action = delivery.DetachKey },
		"put /k (lease a1)":      func(l *delivery.Log) { l.Requests[1].Leases = []int64{0xa1, 0xa2} },
		"deleted /k":             func(l *delivery.Log) { l.Requests[2] = requestAt(9*s, "Range", "/k") },
		"revoked lease a1":       func(l *delivery.Log) { l.Requests[3].Failed = true },
		"was granted lease a1":   func(l *delivery.Log) { l.Requests = nil },
		"lease a1 has expired":   func(l *delivery.Log) { l.LeaseEvents[3].Action = delivery.ExpireLease },
	} {
		log := registrationLog()
		change(log)
		require.Contains(t, recordOfLog(log).Transcript(TranscriptOptions{}), want)
	}
}

func TestRequestsReplaceTheLinesOfTheirWatch(t *testing.T) {
	series := requestAt(3*s, "Watch", "/c")
	series.Count, series.Last, series.Done = 2, 4*s, 4*s
	r := recordOfLog(&delivery.Log{Requests: []delivery.Request{
		requestAt(s, "Watch", "/a/*"), requestAt(s, "Range", "/b"), requestAt(2*s, "Watch ends", "/a/*"), series,
	}})
	r.Watches = []Watch{
		{Cluster: "alpha", Member: "m1", Key: "/c", Opened: 3 * s, Closed: -1},
		{Cluster: "alpha", Member: "m1", Key: "/c", Opened: 4 * s, Closed: -1},
		{Cluster: "alpha", Member: "m1", Key: "/a/", Opened: s, Closed: 2 * s},
		{Cluster: "alpha", Member: "m2", Key: "/a/", Opened: s, Closed: 2 * s},
		{Cluster: "alpha", Member: "m1", Key: "/b", Opened: s, Closed: -1},
	}

	require.Equal(t, []string{
		"1.000s m1 → Watch /a/*: ok shop.go:29",
		"1.000s m1 → Range /b: ok shop.go:29",
		"1.000s m1 watch opened on /b",
		"1.000s m2 watch opened on /a/",
		"2.000s m1 → Watch ends /a/*: ok shop.go:29",
		"2.000s m2 watch closed on /a/",
		"3.000s m1 → Watch /c: ok (× 2, every 1s) until 4.000s shop.go:29",
		"60.000s end",
	}, plainLines(r))
}

func TestTranscriptSaysWhoseHistoryIsFull(t *testing.T) {
	r := recordOfLog(&delivery.Log{Requests: []delivery.Request{requestAt(s, "Range", "/z")}})
	other := recordOfLog(&delivery.Log{Requests: []delivery.Request{requestAt(s, "Range", "/a")}, RequestsFullAt: s})
	other.Manager = 2
	r.Others = []*Record{other}

	require.Equal(t, []string{
		"1.000s m1 → Range /z: ok shop.go:29",
		"1.000s m1 manager 2: → Range /a: ok shop.go:29",
		"1.000s manager 2: the history is full: later requests are not recorded",
		"60.000s end",
	}, plainLines(r))
}

func TestDigestIgnoresTheHistory(t *testing.T) {
	without := registrationLog()
	without.Requests = nil
	with := registrationLog()
	with.RequestsFullAt = 20 * s

	require.Equal(t, recordOfLog(without).Digest(), recordOfLog(with).Digest())
}
