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

// How many reads of a member pass between asking it for the leader, and between checking the member list and looking for missed events.
const (
	readsForStatus = 5
	readsForCheck  = 60
)

// members tracks the members that are queried, each named by its endpoint's host and port. sess.mu guards all fields.
type members struct {
	config       clientv3.Config
	discovered   map[uint64]string // by ID, endpoints from the member list that the user did not name
	names        map[uint64]string // by the ID that each member reports
	reads        map[string]int
	lastAnswer   map[string]time.Duration // when each last answered
	reportedDown map[string]bool          // members already reported as unresponsive
	lastErr      map[string]error         // each member's last error, until it answers again
	leader       record.Leader
	statusDenied bool // the user may not ask who leads
	beliefs      map[string]record.Belief
	leases       map[int64]bool // owners' leases whose TTL is known
}

func newMembers() members {
	return members{
		names: map[uint64]string{}, reads: map[string]int{}, lastAnswer: map[string]time.Duration{}, reportedDown: map[string]bool{},
		lastErr: map[string]error{}, beliefs: map[string]record.Belief{}, leases: map[int64]bool{},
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

// pollMember makes the small read that proves a member can answer for the cluster, and occasionally makes further requests.
func (sess *Session) pollMember(ctx context.Context, member string, client *clientv3.Client) error {
	before := sess.highestRevision()
	kv := pb.NewKVClient(client.ActiveConnection())
	read, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte(sess.readKey()), KeysOnly: true})
	if err != nil {
		return err
	}
	sess.mu.Lock()
	sess.members.recordAnswer(member, read.Header.MemberId, sess.Now())
	n, behind := sess.members.reads[member], sess.pendingRevision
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
	if n%readsForCheck == 1 {
		if sess.Discover {
			sess.discover(ctx, client)
		}
	}
	if n%readsForCheck == 1 || behind > 0 {
		sess.checkMissedEvents(ctx, kv, behind)
	}
	if n%readsForStatus == 1 {
		sess.learnTTL(ctx, pb.NewLeaseClient(client.ActiveConnection()))
	}
	return nil
}

// learnTTL derives the bounds from the longest TTL of an owner's lease, which only etcd knows.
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

// recordLeader records which leader a member follows. The member has just answered a read that needs a quorum, so it follows the true one.
func (sess *Session) recordLeader(member string, status *pb.StatusResponse) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	m := &sess.members
	if !slices.Contains(m.known(), member) {
		return
	}
	b := record.Belief{Cluster: sess.Cluster, Member: member, Leads: status.Leader == status.Header.MemberId, Term: status.RaftTerm}
	if m.beliefs[member] != b {
		m.beliefs[member] = b
		sess.eachWindow(func(w *window) { w.run.Recorder.Belief(b) })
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
		return // retried later
	}
	sess.mu.Lock()
	defer sess.mu.Unlock()
	sess.members.setMemberList(list.Members)
}

// setMemberList stores the member list.
func (m *members) setMemberList(list []*pb.Member) {
	m.discovered = map[uint64]string{}
	for _, one := range list {
		if !m.isConfigured(m.names[one.ID]) && len(one.ClientURLs) > 0 {
			m.discovered[one.ID] = one.ClientURLs[0]
		}
	}
}

// recordAnswer records an answer from an endpoint. The member may have been found at another address before its own endpoint answered.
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
	case m.reads[name] == 0: // it may be mistyped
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
	case errors.Is(err, rpctypes.ErrAuthFailed) && sess.highestRevision().revision == 0: // later, a password change may be in progress
		sess.fail(fmt.Errorf("the cluster does not know the user %q with this password", user))
	}
}

// known returns the known members. While a named endpoint has not answered, a discovered member may be the same server, so it counts only
// after answering a few times.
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
