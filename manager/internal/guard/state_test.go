package guard

import (
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// script is a watch without an etcd. The test supplies the events and snapshots of both its readers.
type script struct {
	*testing.T
	*Watch
	// announced has the keys that were passed to the watch's callback.
	announced *Snapshot
}

func newScript(t *testing.T) script {
	o, err := Options{}.Complete()
	require.NoError(t, err)
	cfg := Config{Cluster: "alpha", Endpoints: []string{"a", "b", "c"}, Options: o, Stats: &Stats{}, Logger: zap.NewNop()}
	c := &Client{cfg: cfg, log: zap.NewNop(), pool: newPool(cfg, &history{}), ctx: t.Context()}
	c.prober = &prober{client: c}
	announced := &Snapshot{Values: make(map[string]Value)}
	record := func(change Change) {
		for key, value := range change.Keys {
			if delete(announced.Values, key); value != nil {
				announced.Values[key] = *value
			}
		}
	}
	return script{t, newWatch(c, "/k/", record), announced}
}

// deliver passes the watch an event from the given reader: a put of key at revision, or a deletion of key if value is negative.
func (s script) deliver(reader int, key string, value, revision int64) {
	event := &mvccpb.Event{Kv: &mvccpb.KeyValue{Key: []byte("/k/" + key), ModRevision: revision, CreateRevision: 1}}
	if value < 0 {
		event.Type = clientv3.EventTypeDelete
	} else {
		event.Kv.Value = []byte(strconv.FormatInt(value, 10))
	}
	s.update(nil, func(st *state) { st.apply(st.positions[reader], []*mvccpb.Event{event}) })
}

// load passes the watch a snapshot at revision at from the given reader. keys maps each key to the revision of its last write, which also
// serves as the key's value.
func (s script) load(reader int, at int64, keys map[string]int64) {
	resp := &pb.RangeResponse{Header: &pb.ResponseHeader{Revision: at}}
	for key, revision := range keys {
		resp.Kvs = append(resp.Kvs, &mvccpb.KeyValue{
			Key: []byte("/k/" + key), Value: []byte(strconv.FormatInt(revision, 10)), ModRevision: revision, CreateRevision: 1,
		})
	}
	s.update(nil, func(st *state) { st.replace(st.positions[reader], resp, time.Now()) })
}

func (s script) expect(revision int64, want map[string]string) {
	s.Helper()
	got := make(map[string]string)
	for key, value := range s.Snapshot().Values {
		got[strings.TrimPrefix(key, "/k/")] = value.Value
	}
	require.Equal(s, want, got)
	require.Equal(s, s.Snapshot().Values, s.announced.Values)
	require.Equal(s, revision, s.Snapshot().Revision)
}

func TestFasterReaderWinsWithoutDuplicates(t *testing.T) {
	s := newScript(t)
	s.load(0, 10, map[string]int64{"a": 5})
	s.load(1, 10, map[string]int64{"a": 5})
	s.deliver(0, "a", 20, 11)
	s.deliver(0, "a", 30, 12)
	s.expect(12, map[string]string{"a": "30"})
	s.deliver(1, "a", 20, 11)
	s.expect(12, map[string]string{"a": "30"})
	require.Equal(t, int64(11), s.state.positions[1].reached, "it claims only what it delivered itself")
}

func TestLateReaderDoesNotReviveDeletedKey(t *testing.T) {
	s := newScript(t)
	s.load(0, 10, nil)
	s.load(1, 10, nil)
	s.deliver(0, "a", 1, 11)
	s.deliver(0, "a", -1, 12)
	s.deliver(1, "a", 1, 11)
	s.expect(12, map[string]string{})
	s.deliver(1, "a", -1, 12)
	s.expect(12, map[string]string{})
}

// One reader is at revision 20 while the other still delivers older events. The watch must ignore those events, or it would show a key that
// was created at revision 17 and deleted at revision 18.
func TestLateReaderDoesNotOverrideNewerSnapshot(t *testing.T) {
	s := newScript(t)
	s.load(0, 10, nil)
	s.load(1, 20, map[string]int64{"b": 15})
	s.expect(20, map[string]string{"b": "15"})
	s.deliver(0, "b", 15, 15)
	s.deliver(0, "a", 17, 17)
	s.expect(20, map[string]string{"b": "15"})
	s.deliver(0, "a", -1, 18)
	s.deliver(0, "a", 21, 21)
	s.expect(21, map[string]string{"a": "21", "b": "15"})
}

// A watch that resumes on a new stream receives the events of its last revision a second time, and must ignore them.
func TestDuplicateEventsAreIgnored(t *testing.T) {
	s := newScript(t)
	s.load(0, 10, map[string]int64{"b": 10})
	s.deliver(0, "b", 10, 10)
	s.deliver(0, "a", 1, 11)
	s.deliver(0, "a", -1, 12)
	s.deliver(0, "a", -1, 12)
	s.expect(12, map[string]string{"b": "10"})
	require.Equal(t, int64(12), s.state.positions[0].reached)
}

func TestOlderSnapshotDoesNotRollBack(t *testing.T) {
	s := newScript(t)
	s.load(0, 10, map[string]int64{"a": 5, "b": 6, "c": 7})
	// The first reader advances to revision 14. Only then does the second reader's snapshot of revision 11 arrive.
	s.deliver(0, "a", -1, 11)
	s.deliver(0, "b", 20, 12)
	s.deliver(0, "d", 30, 13)
	s.deliver(0, "c", -1, 14)
	s.load(1, 11, map[string]int64{"b": 6, "c": 7})
	s.expect(14, map[string]string{"b": "20", "d": "30"})
}

func TestProbeIsEvaluatedPerReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScript(t)
		s.load(0, 10, map[string]int64{"a": 5})
		s.load(1, 10, map[string]int64{"a": 5})
		attached := func(reader int) *attachment {
			a := &attachment{
				reader: s.readers[reader], member: s.client.pool.members[reader], client: &memberClient{},
				stream: &stream{progress: time.NewTimer(time.Hour)},
				probes: make(chan probe, 1), grace: time.NewTimer(time.Hour), unprovenTimer: time.NewTimer(time.Hour),
			}
			a.position.attached = a
			return a
		}
		ahead := attached(0)
		behind := attached(1)
		s.deliver(0, "b", 2, 12)

		require.Equal(t, ProbeNewer, distribute(probe{begun: time.Now(), revision: 12}, []*attachment{ahead, behind}))
		ahead.evaluate(<-ahead.probes)
		require.Nil(t, ahead.pending)
		behind.evaluate(<-behind.probes)
		require.NotNil(t, behind.pending)
		require.Equal(t, int64(10), behind.position.reached)
	})
}

func TestTwoWatchedMembersAreLastResortWitnesses(t *testing.T) {
	p, m := poolOf("a", "b", "c")
	require.Same(t, m[2], p.witness(false, m[0], m[1]))
	require.Same(t, m[2], p.witness(false, m[0], m[1]))
	p.markFailed(m[2])
	require.Same(t, m[0], p.witness(false, m[0], m[1]))
	require.Same(t, m[1], p.witness(false, m[0], m[1]), "each in turn")
}

func TestLearnerIsPickedLast(t *testing.T) {
	p, m := poolOf("learner:1", "b:1")
	list := []*pb.Member{
		{ID: 1, Name: "l", ClientURLs: []string{"http://learner:1"}, IsLearner: true},
		{ID: 2, Name: "b", ClientURLs: []string{"http://b:1"}},
	}
	p.merge(listOf(list...))
	p.markFailed(m[1])
	p.quarantine(m[1])
	require.Same(t, m[1], p.pick(nil, nil))
	require.Same(t, m[1], p.witness(false, m[1]), "rather the watched member itself")
	list[0].IsLearner = false
	p.merge(listOf(list...))
	require.Same(t, m[0], p.pick(nil, nil), "promoted")
}

func TestWatchedMemberIsWitnessWhenOthersLost(t *testing.T) {
	p, m := poolOf("a", "nowhere")
	for range lostAfter {
		require.Same(t, m[1], p.witness(false, m[0]))
		p.markFailed(m[1])
	}
	require.Same(t, m[0], p.witness(false, m[0]))
	require.Same(t, m[1], p.witness(false, m[0]))
	p.markAnswered(m[1], nil)
	require.Same(t, m[1], p.witness(false, m[0]))
	require.Same(t, m[1], p.witness(false, m[0]))
}

func TestContradictsDetectsDifferentHistory(t *testing.T) {
	for name, c := range map[string]struct {
		at   int64
		kv   *mvccpb.KeyValue
		want bool
	}{
		"a snapshot with the write that the watch saw is no contradiction": {
			30, &mvccpb.KeyValue{Key: []byte("/k/a"), ModRevision: 10, Value: []byte("10")}, false,
		},
		"a snapshot with a write after the watch's revision is no contradiction": {
			30, &mvccpb.KeyValue{Key: []byte("/k/a"), ModRevision: 25, Value: []byte("25")}, false,
		},
		"a newer snapshot with an older version of a key contradicts the watch": {
			30, &mvccpb.KeyValue{Key: []byte("/k/a"), ModRevision: 9, Value: []byte("9")}, true,
		},
		"a snapshot with another value at the same revision contradicts the watch": {
			30, &mvccpb.KeyValue{Key: []byte("/k/a"), ModRevision: 10, Value: []byte("11")}, true,
		},
		"a newer snapshot with an old key that the watch lacks contradicts the watch": {
			30, &mvccpb.KeyValue{Key: []byte("/k/b"), ModRevision: 15, Value: []byte("15")}, true,
		},
		"a snapshot with a key created after the watch's revision is no contradiction": {
			30, &mvccpb.KeyValue{Key: []byte("/k/b"), ModRevision: 21, Value: []byte("21")}, false,
		},
		"an older snapshot with an older version of a key is no contradiction": {
			5, &mvccpb.KeyValue{Key: []byte("/k/a"), ModRevision: 5, Value: []byte("5")}, false,
		},
		"an older snapshot with a key that the watch lacks is no contradiction": {
			15, &mvccpb.KeyValue{Key: []byte("/k/b"), ModRevision: 15, Value: []byte("15")}, false,
		},
	} {
		s := newScript(t)
		s.load(0, 20, map[string]int64{"a": 10})
		resp := &pb.RangeResponse{Header: &pb.ResponseHeader{Revision: c.at}, Kvs: []*mvccpb.KeyValue{c.kv}}
		_, found := s.contradiction(s.state.history, "/k/", resp)
		require.Equal(t, c.want, found, name)
	}
}

// Before etcd 3.5.8, a progress response can overtake events. An event at a lower revision then shows that the response was false.
func TestEventRefutesEarlierProgress(t *testing.T) {
	s := newScript(t)
	s.load(0, 10, nil)
	a := &attachment{reader: s.readers[0]}
	a.recordProgress(30)
	require.True(t, a.delivered(probe{revision: 30}))

	s.deliver(0, "a", 1, 11)
	a.forgetProgress()
	require.False(t, a.delivered(probe{revision: 30}))
}
