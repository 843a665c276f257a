package lab

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// StateFormat is the name of the format of [State].
const StateFormat = "stormwatch.lab/1"

// State is a session's current state. Times are in milliseconds since the start of the run.
type State struct {
	Format string `json:"format"`
	// Now is how long the session has been running.
	Now float64 `json:"now"`
	// Manager and Workload are the names of the manager and the workload.
	Manager  string `json:"manager"`
	Workload string `json:"workload"`
	// Joined is when the manager joined; null before, and if there is none. Waiting says why it has not joined yet.
	Joined   *float64       `json:"joined"`
	Waiting  string         `json:"waiting,omitempty"`
	Clusters []ClusterState `json:"clusters"`
	// Faults are the active faults, oldest first. Switches are the failpoints enabled through the API's /failpoints route.
	Faults   []ActiveFault `json:"faults"`
	Switches []string      `json:"switches"`
}

// ClusterState is a cluster's current state.
type ClusterState struct {
	Cluster string `json:"cluster"`
	// Leader is the member that a majority follows; empty if there is none.
	Leader  string        `json:"leader"`
	Term    uint64        `json:"term"`
	Members []MemberState `json:"members"`
	// Staleness is the age of the oldest committed update that the manager does not show, and Allowed how old it may be now. Staleness is
	// null while no manager has joined; Allowed is null if any staleness is allowed.
	Staleness *float64 `json:"staleness"`
	Allowed   *float64 `json:"allowed"`
	// Why explains the value of Allowed.
	Why string `json:"why,omitempty"`
	// Error is the last error of the manager's view. Claim is the health that the manager reports for its view ("up to date" or "out of
	// date"). Revision is the view's revision.
	Error    string `json:"error,omitempty"`
	Claim    string `json:"claim,omitempty"`
	Revision int64  `json:"revision"`
	// Committed is how many updates the workload has committed.
	Committed int `json:"committed"`
}

// MemberState is a member's current state.
type MemberState struct {
	Member   string `json:"member"`
	Endpoint string `json:"endpoint"`
	// Up is set if the member is serving. Believes is set if it considers itself the leader, whether or not a majority follows it.
	// If the member is down, Term is its last known term.
	Up       bool   `json:"up"`
	Believes bool   `json:"believes"`
	Term     uint64 `json:"term"`
	// Watches are the open watches that the member serves.
	Watches []WatchState `json:"watches"`
	// Faults are the expressions of the active faults that affect the member.
	Faults []string `json:"faults"`
}

// WatchState is an open watch. Silent is the time since the member last sent something on it, or else since it was opened.
type WatchState struct {
	Key    string  `json:"key"`
	Opened float64 `json:"opened"`
	Silent float64 `json:"silent"`
}

// ActiveFault describes a fault that was injected through the API.
type ActiveFault struct {
	ID int `json:"id"`
	// Fault is the expression as it was requested. Text is the same expression with roles such as "leader" replaced by member names.
	Fault string  `json:"fault"`
	Text  string  `json:"text"`
	At    float64 `json:"at"`
}

// state returns the session's current state. It may be called from any goroutine.
func (s *session) state() State {
	r := s.world.Snapshot()
	st := State{
		Format: StateFormat, Now: format.Ms(r.End), Manager: s.candidate.Name, Workload: s.workload().Name, Faults: []ActiveFault{},
		Switches: []string{},
	}
	s.mu.Lock()
	st.Waiting = s.waiting
	if s.joinedAt >= 0 {
		at := format.Ms(s.joinedAt)
		st.Joined = &at
	}
	for path := range s.enabledPoints {
		st.Switches = append(st.Switches, path)
	}
	s.mu.Unlock()
	for _, d := range s.activeFaults() {
		st.Faults = append(st.Faults, d.ActiveFault)
	}
	slices.Sort(st.Switches)
	for _, c := range s.world.Clusters() {
		st.Clusters = append(st.Clusters, clusterState(r, c))
	}
	return st
}

// workload returns the session's workload. The run has already checked that there is one.
func (s *session) workload() *harness.Workload {
	i := slices.IndexFunc(s.candidate.Workloads, func(w *harness.Workload) bool { return w.Name == s.options.Workload })
	return s.candidate.Workloads[max(i, 0)]
}

// findLast returns the last matching item of a list, or the zero value.
func findLast[T any](list []T, is func(T) bool) (found T) {
	for _, one := range slices.Backward(list) {
		if is(one) {
			return one
		}
	}
	return found
}

func clusterState(r *record.Record, c *harness.Cluster) ClusterState {
	name := c.Name()
	leader := findLast(r.Leaders, func(l record.Leader) bool { return l.Cluster == name })
	st := ClusterState{
		Cluster: name, Leader: leader.Member, Term: leader.Term,
		Revision: findLast(r.Views, func(v record.View) bool { return v.Cluster == name }).Revision,
		Error:    findLast(r.Errors, func(e record.ViewError) bool { return e.Cluster == name }).Text,
		Claim:    string(findLast(r.Healths, func(h record.Health) bool { return h.Cluster == name }).Said),
	}
	for _, one := range r.Commits {
		if one.Cluster == name {
			st.Committed++
		}
	}
	st.setStaleness(r)
	for _, m := range c.Members() {
		st.Members = append(st.Members, memberState(r, m))
	}
	return st
}

// setStaleness fills in the view's current staleness and its staleness limit.
func (st *ClusterState) setStaleness(r *record.Record) {
	t, ok := r.TenureAt(st.Cluster, r.End)
	if !ok {
		return
	}
	points, limits := r.Staleness(t), r.Allowed(t)
	if len(points) > 0 {
		now := format.Ms(points[len(points)-1].Staleness)
		st.Staleness = &now
	}
	if len(limits) > 0 {
		last := limits[len(limits)-1]
		st.Why = last.Why
		if !last.Any {
			most := format.Ms(last.Max)
			st.Allowed = &most
		}
	}
}

func memberState(r *record.Record, m *harness.Member) MemberState {
	clusterName, name := m.Cluster().Name(), m.Name()
	b := findLast(r.Beliefs, func(b record.Belief) bool { return b.Cluster == clusterName && b.Member == name })
	st := MemberState{
		Member: name, Endpoint: m.Endpoint(), Up: b.Member != "" && !b.Down, Believes: b.Leads,
		Term:    cluster.Term((*cluster.Member)(m)), // the record does not follow the term of a follower
		Watches: []WatchState{}, Faults: []string{},
	}
	for _, w := range r.WatchesAt(clusterName, r.End) {
		if w.Member == name {
			st.Watches = append(st.Watches,
				WatchState{Key: w.Key, Opened: format.Ms(w.Opened), Silent: format.Ms(r.End - max(w.Last, w.Opened))})
		}
	}
	for _, f := range r.FaultsAt(r.End) {
		if f.Scope.Cluster == clusterName && slices.Contains(f.Hurt(), name) {
			st.Faults = append(st.Faults, f.Text)
		}
	}
	return st
}
