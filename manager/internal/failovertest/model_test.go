package failover_test

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first seed of TestWatchesShowExactlyTheWrites")
	seedCount = flag.Uint64("seeds", 8, "its number of seeds")
)

// Under random writes and faults, each watch must deliver every write to its keys exactly once and in order. A watch may end with
// ErrCompacted only if etcd compacts during a fault.
func TestWatchesShowExactlyTheWrites(t *testing.T) {
	testutil.Long(t)
	var runs, bookmarks int
	for seed := *firstSeed; seed < *firstSeed+*seedCount; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				m := &model{t: t, etcd: etcd, client: open(t, etcd.Config()), random: rand.New(rand.NewPCG(seed, 0))}
				m.compactsDuringFaults = seed%2 == 0
				m.requestsProgress = seed%3 == 0
				m.play()

				runs++
				for _, w := range m.watches {
					bookmarks += m.check(w)
				}
			}, etcdtest.Options{Seed: seed})
		})
	}
	if runs >= 8 {
		require.Positive(t, bookmarks, "the seeds have tested no bookmark")
	}
}

// modelKeys are the watched keys, ordered from the most to the least often written.
var modelKeys = []string{"/a/1", "/a/2", "/b/1", "/b/2"}

// model runs a random sequence of writes, watches, compactions and faults. It records each write, to compare the watches' events with.
type model struct {
	t      *testing.T
	etcd   *etcdtest.Cluster
	client *client
	writer *clientv3.Client
	random *rand.Rand

	compactsDuringFaults, requestsProgress bool

	writes      []write
	revision    int64
	compactions []int64
	watches     []*modelWatch
	goroutines  sync.WaitGroup
}

type write struct {
	key      string
	revision int64
}

type modelWatch struct {
	prefix string
	start  int64
	cancel context.CancelFunc
	// canceled is true if the watch was canceled before the end of the run, so that it may lack the later writes.
	canceled  bool
	responses []clientv3.WatchResponse
}

func (m *model) play() {
	m.writer = m.etcd.Instance(2).Client()
	m.put("/other")
	for range 6 {
		m.watch()
	}
	m.etcd.Inject(fault.DelayManager(m.etcd.Cluster(), 1, time.Duration(1+m.random.IntN(30))*time.Millisecond))

	for range 6 {
		m.act(12*time.Second, false)
		m.breakMember()
	}
	for _, key := range modelKeys {
		m.put(key)
	}
	time.Sleep(promised)

	for _, w := range m.watches {
		w.cancel()
	}
	m.goroutines.Wait()
}

// breakMember compacts, and then injects a random fault for a while into the member that serves the watches. If that member is the leader,
// it first hands over the leadership, so that every write succeeds.
func (m *model) breakMember() {
	// Open a new watch, because all earlier watches may have ended, and the fault needs a member that serves a watch.
	m.watch()
	time.Sleep(time.Second)
	bad := m.etcd.Watched()
	if bad.Leads() {
		m.etcd.Inject(fault.MoveLeader(m.etcd.Cluster().Followers()[0]))
	}
	m.writer = m.etcd.Instance(2).Client(m.etcd.Leader())

	m.put("/other")
	m.compact()
	time.Sleep(time.Duration(m.random.IntN(2000)) * time.Millisecond)

	names := slices.Sorted(maps.Keys(memberFaults))
	heal := m.etcd.Inject(memberFaults[names[m.random.IntN(len(names))]].inject(bad))
	defer heal()
	// The fault lasts at most 9 s. After that, gRPC's keepalive would close the connection, which can end the watches of any client.
	seconds := 3 + m.random.IntN(7)
	if m.compactsDuringFaults {
		seconds *= 1 + m.random.IntN(5)
	}
	m.act(time.Duration(seconds)*time.Second, m.compactsDuringFaults)
}

func (m *model) act(length time.Duration, compacts bool) {
	for end := time.Now().Add(length); time.Now().Before(end); {
		key := modelKeys[m.random.IntN(1+m.random.IntN(len(modelKeys)))]
		switch choice := m.random.IntN(16); {
		case choice < 4:
			m.put(key)
		case choice == 4:
			m.delete(key)
		case choice < 7:
			m.watch()
		case choice == 7:
			w := m.watches[m.random.IntN(len(m.watches))]
			w.canceled = true
			w.cancel()
		case choice == 8 && m.requestsProgress:
			m.goroutines.Go(func() { _ = m.client.RequestProgress(m.t.Context()) })
		case choice > 13 && compacts:
			m.compact()
		default:
			m.put("/other")
		}
		time.Sleep(time.Duration(m.random.IntN(800)) * time.Millisecond)
	}
}

func (m *model) put(key string) {
	response, err := m.writer.Put(m.t.Context(), key, "x")
	require.NoError(m.t, err)
	m.revision = response.Header.Revision
	m.writes = append(m.writes, write{key, m.revision})
}

func (m *model) delete(key string) {
	response, err := m.writer.Delete(m.t.Context(), key)
	require.NoError(m.t, err)
	if response.Deleted > 0 {
		m.revision = response.Header.Revision
		m.writes = append(m.writes, write{key, m.revision})
	}
}

func (m *model) compact() {
	if slices.Contains(m.compactions, m.revision) {
		return
	}
	_, err := m.writer.Compact(m.t.Context(), m.revision)
	require.NoError(m.t, err)
	m.compactions = append(m.compactions, m.revision)
}

func (m *model) watch() {
	prefixes := append([]string{"/a/", "/b/"}, modelKeys...)
	ctx, cancel := context.WithCancel(m.t.Context())
	w := &modelWatch{prefix: prefixes[m.random.IntN(len(prefixes))], cancel: cancel}
	w.start = max(1, m.revision+2-m.random.Int64N(8))
	for _, compaction := range m.compactions {
		w.start = max(w.start, compaction+1)
	}

	m.watches = append(m.watches, w)
	m.goroutines.Go(func() {
		for response := range m.client.Watch(ctx, w.prefix, clientv3.WithPrefix(), clientv3.WithRev(w.start)) {
			w.responses = append(w.responses, response)
		}
	})
}

// check compares the events of w with the recorded writes. It returns how many bookmarks w received. A bookmark is the progress
// notification that package failover makes up when a watch moves to another member.
func (m *model) check(w *modelWatch) (bookmarks int) {
	t := m.t
	missing := slices.DeleteFunc(slices.Clone(m.writes), func(x write) bool {
		return x.revision < w.start || !strings.HasPrefix(x.key, w.prefix)
	})

	next := w.start
	for _, response := range w.responses {
		if err := response.Err(); err != nil {
			require.ErrorIs(t, err, rpctypes.ErrCompacted)
			require.True(t, m.compactsDuringFaults, "the watch of %s has ended at revision %d", w.prefix, next)
			return bookmarks
		}

		for _, event := range response.Events {
			require.NotEmpty(t, missing, "a repeated event")
			require.Equal(t, missing[0], write{string(event.Kv.Key), event.Kv.ModRevision})
			missing = missing[1:]
			next = event.Kv.ModRevision + 1
		}
		if response.IsProgressNotify() && !m.requestsProgress {
			revision := response.Header.Revision
			atCompaction := slices.Contains(m.compactions, revision) || slices.Contains(m.compactions, revision+1)
			require.True(t, atCompaction, "a bookmark at revision %d", revision)
			require.LessOrEqual(t, next, revision, "a needless bookmark")
			next = revision + 1
			bookmarks++
		}
	}

	if !w.canceled {
		require.Empty(t, missing, "the watch of %s has lost events", w.prefix)
	}
	return bookmarks
}
