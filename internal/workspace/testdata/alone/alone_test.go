package alone

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
)

func TestOneMember(t *testing.T) { etcdtest.Chaos(t, body, etcdtest.Options{Runs: 30}) }

// gRPC picks among several members in the order of a map, which changes with the caches that earlier runs have filled.
func TestThreeMembers(t *testing.T) {
	etcdtest.Chaos(t, body, etcdtest.Options{Runs: 30, Members: 3})
}

// body prints the order in which two instances get their responses. It fails if it runs alone, since a search would follow a pass, and
// after a compaction, to show a story.
func body(t *testing.T, etcd *etcdtest.Cluster) {
	for range 50 {
		go func() { select {} }() // as a library without Close does
	}
	trace := &trace{began: time.Now()}
	for number := 1; number <= 2; number++ {
		i := &instance{number: number, client: etcd.Instance(number).Client(), trace: trace}
		go i.campaign(t.Context())
		go i.follow(t.Context())
	}
	for n := range 3 {
		time.Sleep(2 * time.Second)
		etcd.Put("/config/a", fmt.Sprint(n))
	}
	etcd.Settle()

	run := path.Base(t.Name())
	fmt.Printf("trace of %s: %s\n", run, trace)
	if os.Getenv("ALONE") != "" && run == "selected" || strings.HasPrefix(run, "outage-compacted@") {
		t.Fail()
	}
}

type trace struct {
	began time.Time
	mu    sync.Mutex
	steps []string
}

func (t *trace) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return strings.Join(t.steps, "; ")
}

type instance struct {
	number int
	client *clientv3.Client
	trace  *trace
}

func (i *instance) note(what ...any) {
	i.trace.mu.Lock()
	defer i.trace.mu.Unlock()
	i.trace.steps = append(i.trace.steps, fmt.Sprint(time.Since(i.trace.began), i.number, what))
}

func (i *instance) campaign(ctx context.Context) {
	for ; ctx.Err() == nil; time.Sleep(time.Second + rand.N(time.Second)) {
		session, err := concurrency.NewSession(i.client, concurrency.WithTTL(10), concurrency.WithContext(ctx))
		i.note("session", err == nil)
		if err != nil {
			continue
		}
		err = concurrency.NewElection(session, "/leader").Campaign(session.Ctx(), "")
		i.note("campaign", err == nil)
		if err == nil {
			<-session.Done()
		}
		session.Orphan()
	}
}

// follow opens watches while other goroutines have work. Two lines watch the same key. In all there are at most eight watches: etcd keeps
// them in a map by their addresses, which decide the order of a larger map.
func (i *instance) follow(ctx context.Context) {
	for key := 'a'; key < 'c'; key++ {
		go i.read(ctx)
		go i.drain(i.client.Watch(ctx, "/config/"+string(key)))
	}
	time.Sleep(time.Second)
	go i.drain(i.client.Watch(ctx, "/config/a"))
}

func (i *instance) read(ctx context.Context) {
	_, err := i.client.Get(ctx, "/config/a")
	i.note("read", err == nil)
}

func (i *instance) drain(watch clientv3.WatchChan) {
	i.note("watch")
	for response := range watch {
		i.note("event", response.Header.GetRevision())
	}
}
