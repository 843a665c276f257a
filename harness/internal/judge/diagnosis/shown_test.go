package diagnosis

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/judge/check"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// One key is written twice a second until it is deleted at 6 s, and nothing is written afterwards. A watch delivers each change to the
// manager at once, but the view shows the deletion late or never.
func TestLateUpdateIsNotCalledIgnored(t *testing.T) {
	const s, deleted, writes = time.Second, 6 * time.Second, 12
	for _, c := range []struct {
		name       string
		showsEvery int           // the view shows every nth write
		read, gone time.Duration // when the manager reads the key, and when its view drops the key; zero means never
		end        time.Duration
		want       string
	}{
		{"diagnoses late-update if the deletion is shown late without a new read", 1, 0, 10 * s, 12 * s, "late-update"},
		{
			"diagnoses ignored-update if a manager that showed every write shows the deletion only after a read",
			1, 10 * s, 10 * s, 12 * s, "ignored-update",
		},
		{"gives no diagnosis if a manager that skips writes shows the deletion only after a read", 5, 10 * s, 10 * s, 12 * s, ""},
		{"gives no diagnosis if the deletion is still not shown when a short run ends", 1, 0, 0, 12 * s, ""},
		{"diagnoses ignored-update if the deletion is still not shown when a long run ends", 1, 0, 0, 40 * s, "ignored-update"},
	} {
		t.Run(c.name, func(t *testing.T) {
			subject, key, log := record.Subject{Name: "/k"}, delivery.Range{Key: "/k"}, delivery.New()
			r := &record.Record{
				Run: &record.Run{Timing: bound.Production(), End: c.end}, Manager: 1, ManagerClose: -1,
				Tenures: []record.Tenure{{Cluster: "alpha", To: -1}}, Deliveries: map[string]*delivery.Log{"alpha": log},
			}
			show := func(at time.Duration, value string) {
				r.Views = append(r.Views, record.View{At: at, Cluster: "alpha", Changes: []record.Change{{Subject: subject, Value: value}}})
			}
			for n := 1; n <= writes; n++ {
				at := time.Duration(n) * s / 2
				commit := record.Commit{Begun: at, At: at, Cluster: "alpha", Subject: subject, Revision: int64(n)}
				if at < deleted {
					commit.Key, commit.Value = key.Key, strconv.Itoa(n)
					if (n-1)%c.showsEvery == 0 {
						show(at, commit.Value)
					}
				}
				r.Commits = append(r.Commits, commit)
				log.Advance(at, 0, false)
				log.RecordDelivery(0, key, commit.Revision, delivery.Event)
			}
			if c.read > 0 {
				log.Advance(c.read, 0, false)
				log.RecordDelivery(0, key, writes, delivery.Read)
			}
			if c.gone > 0 {
				show(c.gone, "")
			}
			verdicts := []record.Verdict{{
				Check: check.Freshness{}.Name(), Rule: rule.NotShown, Outcome: record.Failed, Evidence: "stale", At: deleted + 2*s,
			}}
			Apply(r, verdicts)
			require.Equal(t, c.want, verdicts[0].Diagnosis)

			if c.gone == 0 {
				show(deleted, "garbled")
				verdicts[0].Diagnosis = ""
				Apply(r, verdicts)
				require.Empty(t, verdicts[0].Diagnosis, "it does not show the old value")
			}
		})
	}
}

// A key is written at 1 s and at 2 s. The manager reads the key at 3 s and opens a watch, but its view never shows the second value.
func TestMergedSnapshotNeedsAnAppliedRead(t *testing.T) {
	const s = time.Second
	for _, c := range []struct {
		name      string
		watchFrom int64
		tenure    time.Duration
		absent    bool
		want      string
	}{
		{name: "diagnoses merged-snapshot if the watch starts just after the revision of the read", watchFrom: 3, want: "merged-snapshot"},
		{name: "diagnoses merged-snapshot if the watch starts at the revision of the read", watchFrom: 2, want: "merged-snapshot"},
		{name: "gives no diagnosis if the watch starts at a revision unrelated to the read", watchFrom: 90},
		{name: "gives no diagnosis if the old value was shown only in an earlier tenure", watchFrom: 3, tenure: 3 * s},
		{name: "gives no diagnosis if the manager reports that it has no view of the cluster", watchFrom: 3, absent: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			subject := record.Subject{Name: "/k"}
			key := delivery.Range{Key: "/k"}
			log := delivery.New()
			log.Advance(3*s, 0, false)
			log.RecordDelivery(0, key, 2, delivery.Read)
			log.RecordWatch(0, delivery.Start{Range: key, Revision: c.watchFrom})

			r := &record.Record{
				Run: &record.Run{Timing: bound.Production(), End: 60 * s}, Manager: 1, ManagerClose: -1,
				Tenures: []record.Tenure{{Cluster: "alpha", From: c.tenure, To: -1}}, Deliveries: map[string]*delivery.Log{"alpha": log},
				Views: []record.View{{At: s, Cluster: "alpha", Changes: []record.Change{{Subject: subject, Value: "1"}}}},
			}
			for n := 1; n <= 2; n++ {
				at := time.Duration(n) * s
				r.Commits = append(r.Commits, record.Commit{
					Begun: at, At: at, Cluster: "alpha", Subject: subject, Key: key.Key, Value: strconv.Itoa(n), Revision: int64(n),
				})
			}
			if c.absent {
				r.Views = append(r.Views, record.View{At: 4 * s, Cluster: "alpha", Absent: true})
			}

			verdicts := []record.Verdict{{
				Check: check.Freshness{}.Name(), Rule: rule.NotShown, Outcome: record.Failed, Evidence: "stale", At: 8 * s,
			}}
			Apply(r, verdicts)
			require.Equal(t, c.want, verdicts[0].Diagnosis)
		})
	}
}

// The key /k is deleted at revision 2, but the view still shows /k when it claims revision 3.
func TestKeyThatSurvivesAReadIsAMergedSnapshot(t *testing.T) {
	all := delivery.Range{Key: "/", End: "0"}
	diagnose := func(deliver func(*delivery.Log)) string {
		log := delivery.New()
		log.RecordWatch(0, delivery.Start{Range: all, Revision: 1})
		log.Advance(second(3), 0, false)
		deliver(log)

		subject := record.Subject{Name: "/k"}
		r := &record.Record{
			Run: &record.Run{Timing: bound.Production(), End: second(60)}, Manager: 1, ManagerClose: -1,
			Tenures: []record.Tenure{{Cluster: "alpha", To: -1}}, Deliveries: map[string]*delivery.Log{"alpha": log},
			Views: []record.View{
				{At: second(1), Cluster: "alpha", Revision: 1, Changes: []record.Change{{Subject: subject, Value: "1"}}},
				{At: second(4), Cluster: "alpha", Revision: 3},
			},
		}
		r.Commits = []record.Commit{
			{Cluster: "alpha", Subject: subject, Key: "/k", Value: "1", Revision: 1},
			{Cluster: "alpha", Subject: subject, Revision: 2, Begun: second(2), At: second(2)},
		}
		verdicts := []record.Verdict{{Check: check.NothingLost{}.Name(), Rule: rule.WrongRevision, Outcome: record.Failed, At: second(4)}}
		Apply(r, verdicts)
		return verdicts[0].Diagnosis
	}

	read := func(l *delivery.Log) { l.RecordDelivery(0, all, 3, delivery.Read) }
	probe := func(l *delivery.Log) { l.RecordDelivery(0, delivery.Range{Key: "/k"}, 3, delivery.Read) }
	firstPage := func(l *delivery.Log) { l.RecordDelivery(0, delivery.Range{Key: "/", End: "/l\x00"}, 3, delivery.Read) }
	allPages := func(l *delivery.Log) {
		firstPage(l)
		l.RecordDelivery(0, delivery.Range{Key: "/l\x00", End: "0"}, 3, delivery.Read)
	}
	eventFirst := func(l *delivery.Log) { l.RecordDelivery(0, delivery.Range{Key: "/k"}, 2, delivery.Event); read(l) }
	require.Equal(t, "merged-snapshot", diagnose(read))
	require.Equal(t, "merged-snapshot", diagnose(allPages))
	require.Empty(t, diagnose(probe))
	require.Empty(t, diagnose(firstPage))
	require.Empty(t, diagnose(eventFirst))

	readAgainAt := func(revision int64) func(*delivery.Log) {
		return func(l *delivery.Log) {
			read(l)
			l.Advance(second(4), 0, false)
			l.RecordDelivery(0, all, revision, delivery.Read)
		}
	}
	require.Equal(t, "merged-snapshot", diagnose(readAgainAt(3)))
	require.Empty(t, diagnose(readAgainAt(1)), "a member that lags still has the key")
	require.Empty(t, diagnose(readAgainAt(5)), "the key may have been written again")
}

// The key /k changes at 2 s and etcd delivers the change, but the view keeps showing the first value.
func TestOldValuesAreNotCalledIgnored(t *testing.T) {
	diagnose := func(overlaps ...delivery.Overlap) string {
		subject := record.Subject{Name: "/k"}
		log := delivery.New()
		log.Overlaps = overlaps
		log.Advance(second(2), 0, false)
		log.RecordDelivery(0, delivery.Range{Key: "/k"}, 2, delivery.Event)

		r := record.Empty()
		r.Timing = bound.Production()
		r.End = time.Minute
		r.Tenures = []record.Tenure{{Cluster: "alpha", To: -1}}
		r.Deliveries = map[string]*delivery.Log{"alpha": log.Copy()}
		r.Views = []record.View{{At: second(1), Cluster: "alpha", Changes: []record.Change{{Subject: subject, Value: "1"}}}}
		r.Commits = []record.Commit{
			{Begun: second(1), At: second(1), Cluster: "alpha", Subject: subject, Key: "/k", Value: "1", Revision: 1},
			{Begun: second(2), At: second(2), Cluster: "alpha", Subject: subject, Key: "/k", Value: "2", Revision: 2},
		}

		verdicts := []record.Verdict{{Check: "freshness", Rule: rule.NotShown, Outcome: record.Failed, At: second(5)}}
		Apply(r, verdicts)
		return verdicts[0].Diagnosis
	}

	both := delivery.Overlap{At: second(2), Subjects: []string{"/k"}}
	require.Equal(t, "old-values-kept", diagnose(both))
	require.Equal(t, "ignored-update", diagnose(both, delivery.Overlap{At: second(3)}), "it had one value again at the failure")
	require.Equal(t, "ignored-update", diagnose(delivery.Overlap{At: second(2), Subjects: []string{"/other"}}))
}
