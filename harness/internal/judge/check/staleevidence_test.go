package check

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// staleRun returns a run in which the disk of m1 hangs from 20 s to 40 s, and m2 becomes the leader at 24 s. The manager's watch stays on
// m1, and its view lacks an update from 25 s until 41 s.
func staleRun(more ...event) *record.Record {
	return run(seen("alpha", 10, 0.1, "t", "1"), hang("alpha", 20, 40), seen("alpha", 25, 16, "t", "2"),
		health("alpha", 1, record.SaysUpToDate),
		watch("alpha", "/k", 1, 20, never), on("m1"), func(r *record.Record) {
			r.Faults[0].Word = "hung"
			r.Leaders = append(r.Leaders, record.Leader{At: at(24), Cluster: "alpha", Member: "m2", Term: 3})
			r.Beliefs = append(r.Beliefs, record.Belief{Cluster: "alpha", Member: "m1", Leads: true, Term: 2})
		}, all(more...))
}

// delivers gives all commits the key /k, and records that etcd delivered the given revision of /k to the manager.
func delivers(when float64, revision int64) event {
	return func(r *record.Record) {
		for i := range r.Commits {
			r.Commits[i].Key = "/k"
		}
		r.Deliveries = map[string]*delivery.Log{"alpha": {Updates: []delivery.Update{{
			Range: delivery.Range{Key: "/k"}, At: at(when),
			Revision: revision,
		}}}}
	}
}

func TestEvidenceStartsWithAgeAndCause(t *testing.T) {
	const was, health = "the view of alpha was 15s old, 13s more than allowed: ", "the manager said “up to date”"
	for name, c := range map[string]struct {
		more event
		want string
	}{
		"says that the watch was on a hung former leader": {
			all(), "its watch was on m1, hung since 20.000s, which still believed it was the leader; ",
		},
		"says that no watch was open if the watch had been closed": {
			func(r *record.Record) { r.Watches[0].Closed = at(22) }, "it had no watch open; ",
		},
		"names no watch if the manager never had one": {func(r *record.Record) { r.Watches = nil }, ""},
		"says that the watch was on a healthy member": {on("m2"), "its watch was on m2, which was healthy; "},
		"says that the cluster had no leader": {
			all(on("m2"), func(r *record.Record) { r.Leaders = append(r.Leaders, record.Leader{At: at(27), Cluster: "alpha"}) }),
			"its watch was on m2, which was healthy; there was no leader; ",
		},
		"says that the cluster was restored from a backup": {
			all(on("m2"), func(r *record.Record) { r.Restores = []record.Restore{{Cluster: "alpha", At: at(26)}} }),
			"the cluster was restored from a backup at 26.000s; its watch was on m2, which was healthy; ",
		},
		"says that etcd had delivered the update that the view lacks": {
			all(on("m2"), delivers(25.1, 2)),
			"etcd delivered the update at 25.100s, but it was not shown; ",
		},
		"does not count the update as delivered if only a probe read it": {
			all(on("m2"), delivers(25.1, 2), func(r *record.Record) {
				log := r.DeliveryLog("alpha")
				log.Follows = []delivery.FollowPeriod{{Range: delivery.Range{Key: "\x00", End: "\xff"}, To: delivery.Never}}
				log.Updates[0].Source = delivery.Read
			}),
			"its watch was on m2, which was healthy; ",
		},
		"does not count the delivery of an older update": {all(on("m2"), delivers(27, 1)), "its watch was on m2, which was healthy; "},
		"does not count a delivery that came after the view was too old": {
			all(on("m2"), delivers(40, 2)), "its watch was on m2, which was healthy; ",
		},
		"does not count an earlier delivery of a revision that is reused as after a restore": {
			all(on("m2"), delivers(15, 2)), "its watch was on m2, which was healthy; ",
		},
	} {
		t.Run(name, func(t *testing.T) {
			first, _, _ := strings.Cut(judge(Freshness{}, staleRun(c.more)).Evidence, "\n")
			require.Equal(t, was+c.want+health, first)
		})
	}
}

func TestEvidenceIgnoresDeliveriesOfEarlierTenures(t *testing.T) {
	removedAndAdded := func(deliveredAt float64) record.Verdict {
		return judge(Freshness{}, run(seen("alpha", 5, 45, "t", "1"), tenures("alpha", 0, 6, 10, never), delivers(deliveredAt, 1)))
	}

	before := removedAndAdded(5.1)
	require.Equal(t, rule.StaleView, before.Rule, before.Evidence)
	require.Contains(t, before.Evidence, "etcd had not delivered it since the manager got the cluster at 10.000s")

	after := removedAndAdded(10.1)
	require.Equal(t, rule.NotShown, after.Rule, after.Evidence)
	require.Contains(t, after.Evidence, "etcd delivered the update at 10.100s")
}

func TestEvidenceQuotesTheFirstError(t *testing.T) {
	fails := func(seconds float64, text string) event {
		return func(r *record.Record) {
			r.Errors = append(r.Errors, record.ViewError{At: at(seconds), Cluster: "alpha", Text: text})
		}
	}
	prints := func(seconds float64, text string) event {
		return func(r *record.Record) {
			r.Notes = append(r.Notes, record.Note{At: at(seconds), Text: text, Program: 1})
		}
	}
	const refused, broke, gone = "etcdserver: invalid auth token", "the connection broke", "rpc error: code = Unavailable desc = EOF"
	for name, c := range map[string]struct {
		more event
		want string
	}{
		"quotes nothing if the manager had no error": {all(), ""},
		"quotes the first error if none is a refusal by etcd": {
			all(fails(25.5, broke), fails(26, gone), fails(27, "context deadline exceeded")),
			"25.500s: " + broke,
		},
		"prefers a refusal by etcd to an earlier connection error": {
			all(fails(25.5, gone), fails(26, "watch /k: "+refused), fails(27, gone), fails(27.5, refused)),
			"26.000s: watch /k: " + refused,
		},
		"quotes a refusal by etcd that the program only printed": {
			all(fails(25.5, gone), prints(26, refused)), "26.000s: " + refused,
		},
		"does not quote a connection error that the program only printed": {prints(26, broke), ""},
		"quotes an error about a compacted revision": {
			fails(26, "etcdserver: mvcc: required revision has been compacted"),
			"26.000s: etcdserver: mvcc: required revision has been compacted",
		},
		"quotes a refusal from before the missed update":      {all(fails(12, refused), fails(27, gone)), "12.000s: " + refused},
		"ignores a refusal from before the view last changed": {all(fails(9, refused), fails(27, gone)), "27.000s: " + gone},
		"ignores a refusal from after the view was too old":   {fails(28.1, refused), ""},
		"ignores a refusal from before the watch delivered the update": {all(fails(24, refused), fails(25.2, "malformed value"), on("m2"),
			delivers(25.1, 2)), "25.200s: malformed value"},
		"ignores a refusal in another cluster":   {all(fails(26, refused), func(r *record.Record) { r.Errors[0].Cluster = "beta" }), ""},
		"quotes only the first line of an error": {fails(26, broke+"\nstack"), "26.000s: " + broke},
	} {
		t.Run(name, func(t *testing.T) {
			evidence := judge(Freshness{}, staleRun(c.more)).Evidence
			_, health, _ := strings.Cut(evidence, "\nit began with the manager's error at ")
			health, _, _ = strings.Cut(health, "\n")
			require.Equal(t, c.want, health)
		})
	}
}

func TestTriggerNamesTheErrorOrTheFault(t *testing.T) {
	for text, want := range map[string]string{
		"the connection broke": "HangDisk",
		"rpc error: code = Unavailable desc = etcdserver: no leader":      "no leader",
		"watch 7: etcdserver: mvcc: required revision has been compacted": "compacted",
		"etcdserver: permission denied":                                   "permission denied",
	} {
		v := judge(Freshness{}, staleRun(on("m1"), func(r *record.Record) {
			r.Errors = append(r.Errors, record.ViewError{At: at(26), Cluster: "alpha", Text: text})
		}))
		require.Equal(t, "stale view", v.Rule, text)
		require.Equal(t, want, v.Trigger, text)
	}
}

func TestEvidenceNamesHealOnlyAfterRecovery(t *testing.T) {
	const ended = "; it was fresh again only after HangDisk(alpha/m1) had ended at 40.000s\n"
	require.Contains(t, judge(Freshness{}, staleRun()).Evidence, ended)
	never := judge(Freshness{}, staleRun(func(r *record.Record) { r.Views = r.Views[:1] }))
	require.Contains(t, never.Evidence, "\nfrom 25.000s to the end at 50.000s it lacked ")
	require.NotContains(t, never.Evidence, "fresh again")
	require.Equal(t, at(28), never.At)
}

func TestEvidenceReportsUndeliveredUpdate(t *testing.T) {
	require.Contains(t, judge(Freshness{}, staleRun(delivers(40, 2))).Evidence, "etcd had not delivered it")
	require.NotContains(t, judge(Freshness{}, staleRun()).Evidence, "etcd had not delivered", "its traffic was not seen")
}

func TestFailuresNameTheirManagerOnce(t *testing.T) {
	for _, c := range []struct{ first, second, wantFirst, wantSecond string }{
		{"", "", "the view", "manager 2: the view"},
		{"one", "two", "manager 1 (one): the view", "manager 2 (two): the view"},
	} {
		r, other := staleRun(), staleRun()
		other.Run, r.Others = r.Run, []*record.Record{other}
		r.Manager, r.Name, other.Manager, other.Name = 1, c.first, 2, c.second
		verdicts := JudgeBy(r, Freshness{})
		require.Len(t, verdicts, 2)
		require.Equal(t, []int{0, 2}, []int{verdicts[0].Manager, verdicts[1].Manager})
		require.True(t, strings.HasPrefix(verdicts[0].Evidence, c.wantFirst), verdicts[0].Evidence)
		require.True(t, strings.HasPrefix(verdicts[1].Evidence, c.wantSecond), verdicts[1].Evidence)
	}
}
