package excerpt

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
	"github.com/stormwatch/stormwatch/harness/record"
)

const s = time.Second

type entry delivery.Request

// sent returns a request that succeeded at once. Its source line is line of a.go.
func sent(at time.Duration, line int, method string) entry {
	return entry{Method: method, Site: fmt.Sprint("a.go:", line), At: at, Last: at, Done: at, Count: 1}
}

func (q entry) key(key string) entry    { q.Keys = []delivery.Range{{Key: key}}; return q }
func (q entry) prefix(key string) entry { q.Keys = []delivery.Range{prefixRange(key)}; return q }
func (q entry) lease(id int64) entry    { q.Leases = []int64{id}; return q }
func (q entry) writing() entry          { q.Writes = true; return q }
func (q entry) watching() entry         { q.OpensWatch = true; return q }

func (q entry) amongMany() entry {
	q.HasCoveringRange, q.LacksLeases = len(q.Keys) > 0, len(q.Leases) > 0
	return q
}

func (q entry) on(stream string) entry { q.Stream = stream; return q }

func (q entry) failing(why string) entry {
	q.Failed, q.First, q.Result = true, why, why
	return q
}

func (q entry) repeated(count int, until time.Duration) entry {
	q.Count, q.Last, q.Done = count, until, until
	return q
}

// recordOf returns the record of a run that lasts for a minute, in which the manager sends these requests to alpha.
func recordOf(requests ...entry) *record.Record {
	r := record.Empty()
	r.End = time.Minute
	r.Clusters = []record.Cluster{{Name: "alpha"}}
	r.Tenures = []record.Tenure{{Cluster: "alpha", From: s, To: -1}}
	r.LockPrefixes = []string{"/lock/", "/other-lock/"}
	r.Deliveries["alpha"] = &delivery.Log{}
	for _, q := range requests {
		r.Deliveries["alpha"].Requests = append(r.Deliveries["alpha"].Requests, delivery.Request(q))
	}
	return r
}

// failure returns a verdict on a failure that began at 10 s, exceeded its limit at 20 s, and ended at 40 s.
func failure(check, broken string, topic record.Topic) record.Verdict {
	topic.Since = 10 * s
	return record.Verdict{
		Check: check, Outcome: record.Failed, Rule: broken, Cluster: "alpha", At: 20 * s, Topic: topic,
		Violations: []record.Violation{{Cluster: "alpha", From: 20 * s, To: 40 * s}},
	}
}

var (
	stale    = failure(rule.Freshness, rule.StaleView, record.Topic{Key: "/a/1"})
	lostKey  = failure(rule.OwnKeys, rule.OwnKeyLate, record.Topic{Key: "/a/me"})
	lostLock = failure(rule.OneOwner, rule.WithoutKey, record.Topic{Key: "/lock/7", IsLock: true, Manager: 1})
)

// rowsOf returns the second and the method of each row.
func rowsOf(table *record.RequestTable) (rows []string) {
	if table == nil {
		return nil
	}
	for _, row := range table.Rows {
		rows = append(rows, fmt.Sprint(row.AtMs/1000, " ", row.Request))
	}
	return rows
}

func TestRowsExplainTheFailure(t *testing.T) {
	for name, c := range map[string]struct {
		verdict  record.Verdict
		requests []entry
		want     []string
	}{
		"a poller gets no rows of its other key, and none after the failure": {stale, []entry{
			sent(1*s, 1, "Range").prefix("/a/").repeated(9, 9*s),
			sent(9*s, 2, "Range").key("/b").failing("timed out"),
			sent(10*s, 1, "Range").prefix("/a/").failing("timed out"),
			sent(17*s, 1, "Range").prefix("/a/").failing("leader changed"),
			sent(40*s, 1, "Range").prefix("/a/"),
		}, []string{"1 Range", "10 Range", "17 Range"}},
		"trouble that the client has overcome is left out": {stale, []entry{
			sent(2*s, 1, "Range").prefix("/a/").failing("no leader"),
			sent(3*s, 1, "Range").prefix("/a/").repeated(7, 9*s),
			sent(11*s, 1, "Range").prefix("/a/").failing("timed out"),
		}, []string{"3 Range", "11 Range"}},
		"the line that opened a silent watch and the last request survive many errors": {stale, []entry{
			sent(1*s, 1, "Watch").prefix("/a/").watching(),
			sent(2*s, 2, "Range").prefix("/a/"),
			sent(11*s, 2, "Range").prefix("/a/").failing("first"),
			sent(12*s, 3, "Range").prefix("/a/").failing("second"),
			sent(13*s, 4, "Range").prefix("/a/").failing("third"),
			sent(14*s, 5, "Range").prefix("/a/").failing("fourth"),
			sent(30*s, 6, "Range").prefix("/a/").failing("last"),
		}, []string{"1 Watch", "2 Range", "11 Range", "14 Range", "30 Range"}},
		"a watch that ended long ago is shown beside reads that succeed": {stale, []entry{
			sent(1*s, 1, "Watch").prefix("/a/").watching(),
			sent(2*s, 2, "Count").prefix("/a/").repeated(50, 52*s),
			sent(3*s, 1, "Watch ends").prefix("/a/").failing("compacted"),
		}, []string{"1 Watch", "2 Count", "3 Watch ends"}},
		"a registration gets its own lease, but no other lease and no read of its prefix": {lostKey, []entry{
			sent(1*s, 1, "Grant").lease(7),
			sent(2*s, 2, "Put").key("/a/me").lease(7).writing(),
			sent(3*s, 3, "Put").key("/b/me").lease(7).writing(),
			sent(4*s, 1, "Grant").lease(8),
			sent(11*s, 1, "KeepAlive").lease(8).failing("not found"),
			sent(12*s, 1, "KeepAlive").lease(7).failing("not found"),
			sent(13*s, 4, "Range").prefix("/a/").failing("timed out"),
			sent(14*s, 5, "Status").failing("timed out"),
			sent(15*s, 1, "Grant").failing("timed out"),
		}, []string{"1 Grant", "2 Put", "12 KeepAlive", "15 Grant"}},
		"a stream that waits for a connection counts if it follows a related failure": {stale, []entry{
			sent(11*s, 1, "Stream breaks").on("watch").prefix("/a/").failing("connection failed"),
			sent(11*s, 2, "Stream waits").on("watch").failing("canceled"),
			sent(11*s, 3, "Other stream waits").on("lease").failing("canceled"),
		}, []string{"11 Stream breaks", "11 Stream waits"}},
		"a lock gets its queue and its lease, but not another lock": {lostLock, []entry{
			sent(1*s, 1, "Txn").key("/lock/7").lease(7).writing(),
			sent(2*s, 1, "Watch").key("/lock/6").watching(),
			sent(3*s, 2, "Txn").key("/other-lock/8").lease(8).writing(),
			sent(4*s, 3, "KeepAlive").lease(7).failing("no response"),
			sent(5*s, 3, "KeepAlive").lease(8).failing("no response"),
		}, []string{"1 Txn", "2 Watch", "4 KeepAlive"}},
		"a flood is shown without the routine": {failure(rule.Gentleness, rule.TooManyRequests, record.Topic{}), []entry{
			sent(1*s, 1, "Before").key("/a").repeated(9000, 9*s),
			sent(2*s, 2, "Routine").key("/a").repeated(50, 52*s),
			sent(20*s, 3, "Flood").key("/b").repeated(3000, 23*s),
			sent(20*s, 4, "Watch").key("/b").watching().repeated(3000, 23*s),
		}, []string{"20 Flood"}},
		"a flood is shown with the error that set it off": {failure(rule.Gentleness, rule.TooManyRequests, record.Topic{}), []entry{
			sent(9*s, 1, "Earlier").key("/b").failing("timed out"),
			sent(19*s, 2, "Watch ends").key("/b").failing("compacted"),
			sent(19*s, 3, "Unrelated").key("/a").failing("timed out"),
			sent(19*s, 4, "Flood").key("/b").repeated(3000, 23*s),
		}, []string{"19 Watch ends", "19 Flood"}},
		"watches that pile up are shown without the reads": {failure(rule.Leaks, rule.GrowingWatches, record.Topic{Key: "/a/"}), []entry{
			sent(1*s, 1, "Range").prefix("/a/").repeated(40, 19*s),
			sent(1*s, 2, "Watch").prefix("/a/").watching().repeated(40, 19*s),
			sent(2*s, 3, "Watch").key("/b").watching(),
		}, []string{"1 Watch"}},
		"reads of many other keys are left out": {stale, []entry{
			sent(1*s, 1, "Watch").prefix("/a/").watching(),
			sent(11*s, 2, "Range").prefix("/").amongMany().failing("timed out"),
		}, []string{"1 Watch"}},
		"one of many registrations gets their series": {lostKey, []entry{
			sent(1*s, 1, "Put").prefix("/a/").lease(7).amongMany().writing(),
			sent(2*s, 2, "KeepAlive").lease(8).amongMany().repeated(500, 50*s),
		}, []string{"1 Put", "2 KeepAlive"}},
		"a program's requests before its tenure count": {stale, []entry{
			sent(s/2, 1, "Watch").prefix("/a/").watching(),
		}, []string{"0.5 Watch"}},
		"a leaked goroutine gets no rows": {failure(rule.Leaks, rule.GoroutineLeft, record.Topic{}), []entry{
			sent(11*s, 1, "Range").prefix("/a/").failing("timed out"),
		}, nil},
		"a key that the client never requested gets no rows": {stale, []entry{
			sent(11*s, 1, "Range").key("/b").failing("timed out"),
		}, nil},
	} {
		t.Run(name, func(t *testing.T) { require.Equal(t, c.want, rowsOf(Of(recordOf(c.requests...), c.verdict))) })
	}
}

func TestRowsAreOfTheManagerAtFault(t *testing.T) {
	r := recordOf(sent(11*s, 1, "First").key("/lock/6").failing("timed out"))
	second := recordOf(sent(1*s, 1, "Second").key("/lock/7"))
	second.Manager = 2
	v := lostLock
	require.Empty(t, Of(r, v).Heading)

	r.Others = []*record.Record{second}
	v.Topic.Manager = 2
	require.Equal(t, []string{"1 Second"}, rowsOf(Of(r, v)))
	require.Equal(t, "Requests of manager 2:", Of(r, v).Heading)

	second.Deliveries["beta"] = &delivery.Log{}
	require.Equal(t, "Requests of manager 2 to alpha:", Of(r, v).Heading)
}

func TestTrialShowsTheRequestThatWasHit(t *testing.T) {
	r := recordOf(
		sent(1*s, 1, "Range").key("/config"),
		sent(2*s, 2, "Grant").failing("too many requests"),
		sent(20*s, 3, "Delete").key("/a/1").writing(),
	)
	r.ManagerClose = 20 * s
	r.Trial = &trial.Record{From: 2 * s, Limit: 18 * s, Hit: trial.Hit{Manager: 1, HitAt: 2 * s}}
	r.Trial.Least = trial.State{{Fact: trial.Keys, Cluster: "alpha", Name: "/a/*"}: 1}
	r.Trial.AddSample(2*s, trial.State{})
	v := failure(rule.Recovery, rule.NotBack, record.Topic{})
	require.Equal(t, []string{"2 Grant"}, rowsOf(Of(r, v)))

	r.Trial.Manager = 0
	r.Others = []*record.Record{recordOf()}
	r.ManagerClose = -1
	require.Nil(t, Of(r, v), "it is unknown which manager is at fault")
}

func TestNoteSaysOnlyWhatIsKnown(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*record.Record, *delivery.Log)
		want   string
	}{
		"Go code":   {func(*record.Record, *delivery.Log) {}, "It sent no request about these keys from 11.000s to 40.000s."},
		"a program": {func(_ *record.Record, l *delivery.Log) { l.Requests[0].Site = "" }, ""},
		"a client that was closed": {
			func(r *record.Record, _ *delivery.Log) { r.ManagerClose = 30 * s },
			"It sent no request about these keys from 11.000s to 30.000s.",
		},
		"a client that was killed":   {func(_ *record.Record, l *delivery.Log) { l.Lives = []delivery.Life{{Ended: 12 * s}} }, ""},
		"a request that still waits": {func(_ *record.Record, l *delivery.Log) { l.Requests[0].Done = delivery.Never }, ""},
		"a slow poller":              {func(_ *record.Record, l *delivery.Log) { l.Requests[0].At, l.Requests[0].Count = -20*s, 2 }, ""},
		"a stream that waits for a connection": {func(_ *record.Record, l *delivery.Log) {
			l.Requests = append(l.Requests, delivery.Request{At: 15 * s, Done: delivery.Never})
		}, ""},
		"a series of more leases than it lists": {func(_ *record.Record, l *delivery.Log) {
			l.Requests = append(l.Requests, delivery.Request(sent(15*s, 2, "KeepAlive").lease(8).amongMany()))
		}, ""},
		"a full log": {
			func(_ *record.Record, l *delivery.Log) { l.RequestsFullAt = 12 * s },
			"The log of requests was full at 12.000s, so later requests are missing.",
		},
		"a log that was full only after the failure": {
			func(_ *record.Record, l *delivery.Log) { l.RequestsFullAt = 50 * s },
			"It sent no request about these keys from 11.000s to 40.000s.",
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := recordOf(sent(11*s, 1, "Range").prefix("/a/").failing("timed out"))
			c.change(r, r.Deliveries["alpha"])
			require.Equal(t, c.want, Of(r, stale).Note)
		})
	}
}
