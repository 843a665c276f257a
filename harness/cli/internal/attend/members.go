package attend

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/record"
)

// On every readsForStatus-th read of a member, the session also requests its status, to learn the leader. On every readsForMembers-th
// read, it refreshes the member list.
const (
	readsForStatus  = 5
	readsForMembers = 60
)

// members tracks the members that are queried, each named by its endpoint's host and port. sess.mu guards all fields.
type members struct {
	config       clientv3.Config
	discovered   map[uint64]string // by member ID, endpoints from the member list that the user did not name
	names        map[uint64]string // each member's name, by the ID in its responses
	reads        map[string]int
	lastAnswer   map[string]time.Duration // when each member last answered
	reportedDown map[string]bool          // members already reported as unresponsive
	lastErr      map[string]error         // each member's last error, until it answers again
	leader       record.Leader
	statusDenied bool           // etcd has refused a status request for lack of permission
	leases       map[int64]bool // the leases of lock keys whose TTL has been fetched
}

func newMembers() members {
	return members{
		names: map[uint64]string{}, reads: map[string]int{}, lastAnswer: map[string]time.Duration{}, reportedDown: map[string]bool{},
		lastErr: map[string]error{}, leases: map[int64]bool{},
	}
}

// memberConfigs returns the control client's configuration for each member.
func (sess *Session) memberConfigs(bool) map[string]clientv3.Config {
	config, err := sess.Config()
	sess.mu.Lock()
	defer sess.mu.Unlock()
	if m := &sess.members; err == nil {
		if m.config.TLS != nil && m.config.TLS != config.TLS || m.config.Username != "" && m.config.Password != config.Password {
			sess.report("the credentials have changed, and are used from now on")
		}
		m.config = config
	}
	all := map[string]clientv3.Config{}
	for _, endpoint := range slices.Concat(sess.members.config.Endpoints, slices.Collect(maps.Values(sess.members.discovered))) {
		one := sess.members.config
		one.Endpoints = []string{endpoint}
		all[host(endpoint)] = one
	}
	return all
}

// host returns the host of an endpoint, with the port unless it is the default.
func host(endpoint string) string {
	if u, err := url.Parse(endpoint); err == nil && u.Host != "" {
		endpoint = u.Host
	}
	return strings.TrimSuffix(endpoint, ":2379")
}

// pollMember sends a member a small linearizable read, which succeeds only if the member can reach a quorum. Every few reads, it also
// refreshes the leader, the member list and the lease TTLs, and looks for missed events.
func (sess *Session) pollMember(ctx context.Context, member string, client *clientv3.Client) error {
	before := sess.highestRevision()
	kv := pb.NewKVClient(client.ActiveConnection())
	read, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte(sess.readKey()), KeysOnly: true})
	if err != nil {
		return err
	}
	sess.mu.Lock()
	sess.members.recordAnswer(member, read.Header.MemberId, sess.Now())
	n := sess.members.reads[member]
	sess.mu.Unlock()
	sess.handleHeader(read.Header, before, client)
	if n%readsForStatus == 1 {
		status, err := pb.NewMaintenanceClient(client.ActiveConnection()).Status(ctx, &pb.StatusRequest{})
		switch {
		case err == nil:
			sess.recordLeader(member, status)
		case errors.Is(rpctypes.Error(err), rpctypes.ErrPermissionDenied):
			sess.reportStatusDenied()
		}
	}
	if n%readsForMembers == 1 && sess.Discover {
		sess.discover(ctx, client)
	}
	sess.checkMissedEvents(ctx, kv)
	if n%readsForStatus == 1 {
		sess.learnTTL(ctx, pb.NewLeaseClient(client.ActiveConnection()))
	}
	return nil
}

// learnTTL fetches from etcd the TTL of each lock key's lease that it has not seen before. It raises the session's lease TTL to the longest
// one, because the time limits for locks depend on it.
func (sess *Session) learnTTL(ctx context.Context, leases pb.LeaseClient) {
	sess.mu.Lock()
	var unknown []int64
	known := map[int64]bool{}
	for key, now := range sess.state.keys {
		switch {
		case now.lease == 0 || !sess.isLockKey(key):
		case sess.members.leases[now.lease]:
			known[now.lease] = true
		default:
			unknown = append(unknown, now.lease)
		}
	}
	sess.members.leases = known
	sess.mu.Unlock()
	for _, id := range unknown {
		answer, err := leases.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: id})
		if err != nil {
			return
		}
		sess.mu.Lock()
		if ttl := time.Duration(answer.GrantedTTL) * time.Second; ttl > sess.base.Timing().LeaseTTL {
			longer := func(t *bound.Timing) { t.LeaseTTL, t.Refresh = ttl, ttl/3 }
			sess.base.UpdateTiming(longer)
			sess.eachWindow(func(w *window) { w.run.UpdateTiming(longer) })
		}
		sess.members.leases[id] = true
		sess.mu.Unlock()
	}
}

// statusDeniedNote explains why no leader is shown.
const statusDeniedNote = "this version of etcd tells only administrators which member leads, so reports show no leader"

func (sess *Session) reportStatusDenied() {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	if !sess.members.statusDenied {
		sess.members.statusDenied = true
		sess.report(statusDeniedNote)
	}
}

// recordLeader records the leader that a member reports. The member has just answered a linearizable read, so that leader is not a stale
// one. The session records no [record.Belief], because it cannot distinguish a stale leader from a dead one: neither answers such a read.
func (sess *Session) recordLeader(member string, status *pb.StatusResponse) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	m := &sess.members
	if !slices.Contains(m.known(), member) {
		return
	}
	l := record.Leader{Cluster: sess.Cluster, Member: m.names[status.Leader], Term: status.RaftTerm}
	if l.Member != "" && l.Term >= m.leader.Term && l != m.leader {
		m.leader = l
		sess.eachWindow(func(w *window) { w.run.Recorder.Leader(l.Cluster, l.Member, l.Term) })
	}
}

// discover finds members whose endpoints the user did not name.
func (sess *Session) discover(ctx context.Context, client *clientv3.Client) {
	list, err := pb.NewClusterClient(client.ActiveConnection()).MemberList(ctx, &pb.MemberListRequest{})
	if errors.Is(rpctypes.Error(err), rpctypes.ErrPermissionDenied) {
		sess.fail(errors.New("--discover: this version of etcd shows the member list only to administrators; name all endpoints instead"))
	}
	if err != nil {
		return // a later poll tries again
	}
	sess.mu.Lock()
	defer sess.mu.Unlock()
	sess.members.setMemberList(list.Members)
}

// setMemberList sets m.discovered to the members in list whose endpoints the user did not name.
func (m *members) setMemberList(list []*pb.Member) {
	m.discovered = map[uint64]string{}
	for _, one := range list {
		if !m.isConfigured(m.names[one.ID]) && len(one.ClientURLs) > 0 {
			m.discovered[one.ID] = one.ClientURLs[0]
		}
	}
}

// recordAnswer records that the member with this ID answered at the endpoint called name. If the member was also discovered at another
// address, the endpoint that the user named takes precedence.
func (m *members) recordAnswer(name string, id uint64, at time.Duration) {
	delete(m.lastErr, name)
	m.lastAnswer[name] = at
	m.reads[name]++
	if m.isConfigured(name) {
		delete(m.discovered, id)
	}
	if !m.isConfigured(m.names[id]) {
		m.names[id] = name
	}
}

// statusChange returns a message if a member has stopped or resumed answering since the last report.
func (m *members) statusChange(name string, now time.Duration) (what string) {
	switch why := m.lastErr[name]; {
	case why == nil && m.reportedDown[name]:
		what = name + " answers again"
	case why == nil || m.reportedDown[name] || now-m.lastAnswer[name] <= maxSilence:
		return ""
	// An endpoint that has never answered may be mistyped, so it gets a different message.
	case m.reads[name] == 0:
		what = fmt.Sprintf("one endpoint has not answered yet: %v", why)
	default:
		what = fmt.Sprintf("one member does not answer: %v", why)
	}
	m.reportedDown[name] = !m.reportedDown[name]
	return what
}

// isConfigured reports whether the user has named the endpoint of a member.
func (m *members) isConfigured(name string) bool {
	return slices.ContainsFunc(m.config.Endpoints, func(e string) bool { return host(e) == name })
}

// handleError records why a member does not answer. Denied access is not an outage: it ends the session with an error that says what is
// missing.
func (sess *Session) handleError(member string, err error) {
	sess.mu.Lock()
	sess.members.lastErr[member] = fmt.Errorf("%s: %w", member, err)
	user := sess.members.config.Username
	sess.mu.Unlock()
	switch err := rpctypes.Error(err); {
	case errors.Is(err, rpctypes.ErrPermissionDenied):
		sess.fail(fmt.Errorf("the user %q may not read everything under %s: grant the permission to one of its roles, for example with\n"+
			"  etcdctl role grant-permission ROLE read %s --prefix", user, cmp.Or(strings.Join(sess.prefixes, " and "), sess.readKey()),
			sess.readKey()))
	case errors.Is(err, rpctypes.ErrUserEmpty):
		sess.fail(errors.New("the cluster requires authentication: use --user"))
	// A wrong password is fatal only before the first answer. Later, it may mean that the password is being rotated.
	case errors.Is(err, rpctypes.ErrAuthFailed) && sess.highestRevision().revision == 0:
		sess.fail(fmt.Errorf("the cluster does not know the user %q with this password", user))
	}
}

// known returns the names of the cluster's members. As long as an endpoint that the user named has not answered, a discovered member may be
// the same server under another address. Until then, a discovered member is included only after it has answered several times.
func (m *members) known() []string {
	var all []string
	for _, endpoint := range m.config.Endpoints {
		all = append(all, host(endpoint))
	}
	each := !slices.ContainsFunc(all, func(name string) bool { return m.reads[name] == 0 })
	for _, endpoint := range m.discovered {
		if name := host(endpoint); each || m.reads[name] > readsForStatus {
			all = append(all, name)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// err returns the errors of the members that do not answer.
func (m *members) err() error { return errors.Join(slices.Collect(maps.Values(m.lastErr))...) }
