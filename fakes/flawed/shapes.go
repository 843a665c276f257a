package flawed

import (
	"context"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/fakes/services"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
)

// This file has correct managers that work differently from the reference manager, each written directly on clientv3 as an application
// would be. All of them notice a stale member. They test the harness, which must not fail them. Begin with the function shapeTable, which
// lists them.

const (
	prefix = "/services/"
	// recheck is how often the managers check whether they have missed an update. timeout is how long they wait for a response, and pause
	// is how long they wait after an error.
	recheck = 3 * time.Second
	timeout = 2 * time.Second
	pause   = 500 * time.Millisecond
)

// Shapes returns correct managers whose designs differ from that of the reference manager.
func Shapes() []harness.Candidate {
	var all []harness.Candidate
	for _, r := range shapeTable() {
		all = append(all, harness.Candidate{
			Name: r.name, Summary: r.summary, New: r.newManager, Workloads: []*harness.Workload{services.Workload()}, BuiltInName: r.name,
			Timing: func(bound.Manager) bound.Manager { return r.timing }, NoCredentials: r.noCredentials, OneEndpoint: r.oneEndpoint,
		})
	}
	return all
}

// shape is one of the managers.
type shape struct {
	name, summary string
	newManager    harness.NewManager
	timing        bound.Manager
	noCredentials bool
	oneEndpoint   bool
}

// shapeTable returns the managers of [Shapes].
func shapeTable() []shape {
	// The longest time between two successful reads includes the timeout of a read that goes unanswered.
	reads := bound.Manager{Poll: recheck + timeout, RequestTimeout: timeout}
	return []shape{
		{
			name: "rereads", newManager: harness.Mirror{FollowTarget: withClient(rereads)}.New, timing: reads,
			summary: "Rereads everything after each update, and after a while without updates.",
		},
		{
			name: "rewatches", newManager: harness.Mirror{FollowTarget: withClient(rewatches)}.New, timing: reads,
			summary: "Opens a new watch for each update that it waits for.",
		},
		{
			name: "second-look", newManager: harness.Mirror{FollowTarget: watchAndProbe}.New,
			timing:  bound.Manager{ProbeInterval: recheck, ProbeTimeout: timeout, ProbeGrace: recheck, RequestTimeout: timeout},
			summary: "Watches with one client for all members, and checks its view against a read through each member in turn.",
		},
		{
			name: "no-revision", newManager: harness.Mirror{FollowTarget: withClient(readOnSignal)}.New, timing: reads,
			summary: "Treats watch events as a signal to read, and never looks at revisions.",
		},
		{
			name: "only-asked", newManager: newPullOnly, timing: reads,
			summary: "Returns its view on request, and never pushes changes.",
		},
		{
			name: "no-credentials", newManager: harness.Mirror{FollowTarget: noCredentials}.New, timing: reads, noCredentials: true,
			summary: "Supports neither TLS nor passwords.",
		},
		{
			name: "one-endpoint", newManager: harness.Mirror{FollowTarget: withClient(rereads)}.New, timing: reads, oneEndpoint: true,
			summary: "Knows only one member of each cluster.",
		},
		{
			name: "slow-poller", newManager: harness.Mirror{FollowTarget: withClient(polls)}.New,
			timing:  bound.Manager{Poll: pollInterval, RequestTimeout: timeout},
			summary: "Reads everything twice a minute, without a watch.",
		},
	}
}

// keepAlive makes a client drop silent connections and reconnect quickly.
var keepAlive = dialConfig(timeout)

// reader reads everything linearizably, rotating through the members. After a failed read it sticks to one member, until that one fails
// too.
type reader struct {
	*clientv3.Client
	members    []string
	unanswered int // how many reads in a row have failed
}

func newReader(client *clientv3.Client) *reader {
	return &reader{Client: client, members: client.Endpoints()}
}

func (r *reader) read(ctx context.Context) (harness.Facts, int64, error) {
	facts, revision, err := read(ctx, r.Client)
	r.unanswered++
	if err == nil {
		r.unanswered = 0
		return facts, revision, nil
	}
	r.members = append(r.members[1:], r.members[0])
	r.SetEndpoints(r.members[0])
	return nil, 0, err
}

// usable reports whether the client is worth keeping. It is not once its reads have failed through every member, because a new client may
// still work: a restored cluster blocks requests that carry an older token, and clientv3 does not fetch a new one (etcd #11377).
func (r *reader) usable(ctx context.Context) bool {
	return ctx.Err() == nil && r.unanswered <= len(r.members)
}

func read(ctx context.Context, client *clientv3.Client) (harness.Facts, int64, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	answer, err := client.Get(ctx, prefix, clientv3.WithPrefix())
	if err != nil {
		return nil, 0, err
	}
	facts := harness.Facts{}
	for _, kv := range answer.Kvs {
		facts[instance(kv.Key)] = string(kv.Value)
	}
	return facts, answer.Header.Revision, nil
}

func instance(key []byte) harness.Subject {
	return harness.Subject{Kind: services.Instance, Name: strings.TrimPrefix(string(key), prefix)}
}

// watch watches everything after a revision. clientv3 blocks until the watch is created, so creation has a timeout. Each watch gets its own
// stream, because one unanswered creation blocks all later ones on the same stream.
func watch(ctx context.Context, client *clientv3.Client, after int64) (changes clientv3.WatchChan, stop func()) {
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(ctx))
	late := time.AfterFunc(timeout, cancel)
	defer late.Stop()
	stream := clientv3.NewWatcher(client)
	return stream.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(after+1)), func() {
		cancel()
		_ = stream.Close() // the only error is the cancellation just above
	}
}
