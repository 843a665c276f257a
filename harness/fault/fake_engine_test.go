package fault

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/record"
)

// fakeEngine is an engine without any etcd. It is enough to find out what a fault would do, and to record which members the fault affects.
// The first member of each cluster leads. Other tests show what faults do to a real etcd.
type fakeEngine struct{ dir string }

func (fakeEngine) Name() string          { return "paper" }
func (fakeEngine) Timing() bound.Timing  { return bound.Production() }
func (e fakeEngine) Dir() string         { return e.dir }
func (fakeEngine) Run(body func()) error { body(); return nil }

func (fakeEngine) Start(_ context.Context, spec harness.Spec, _ harness.Env) (harness.Members, error) {
	m := &fakeMembers{}
	for i := range spec.Members {
		m.up = append(m.up, "m"+strconv.Itoa(i+1))
	}
	return m, nil
}

type fakeMembers struct {
	engine.Addresses // nil, because no test on the fake engine needs a member's address
	mu               sync.Mutex
	up               []string
	cut              []string // the members for which CutClients was called
	stranded         []string // the members for which StrandClients was called
}

func (m *fakeMembers) Status(member string) harness.Status {
	m.mu.Lock()
	defer m.mu.Unlock()
	id, err := strconv.ParseUint(member[1:], 10, 64)
	if err != nil || !slices.Contains(m.up, member) {
		return harness.Status{}
	}
	return harness.Status{Up: true, ID: id, Leader: 1, Term: 2}
}

func (*fakeMembers) Dir(string) string { return "" }
func (*fakeMembers) Direct(string) (harness.Direct, error) {
	return harness.Direct{}, errors.New("on paper only")
}
func (*fakeMembers) Supports(point.Name) bool                              { return true }
func (*fakeMembers) AwaitActive(context.Context, string, point.Name) error { return nil }
func (*fakeMembers) Connections(string) int                                { return 0 }
func (m *fakeMembers) Kill(_ context.Context, member string) error         { return m.down(member) }
func (m *fakeMembers) Remove(_ context.Context, member string) error       { return m.down(member) }
func (m *fakeMembers) Restart(_ context.Context, member string) error      { return m.serve(member) }

func (m *fakeMembers) Add(_ context.Context, member string) error { return m.serve(member) }
func (*fakeMembers) Wipe(context.Context, string) error           { return nil }
func (*fakeMembers) Restore(context.Context, string) error        { return nil }
func (*fakeMembers) Misadvertise(string, bool)                    {}
func (*fakeMembers) Close() error                                 { return nil }

func (m *fakeMembers) CutClients(member string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.cut = append(m.cut, member)
}

func (m *fakeMembers) StrandClients(member string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stranded = append(m.stranded, member)
}

func (m *fakeMembers) Stranded(member string) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	if slices.Contains(m.stranded, member) {
		return 1
	}
	return 0
}

func (m *fakeMembers) down(member string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.up = slices.DeleteFunc(m.up, func(o string) bool { return o == member })
	return nil
}

func (m *fakeMembers) serve(member string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.up = append(m.up, member)
	return nil
}

// onFakeEngine runs body as a scenario on fakeEngine, and returns the run's record. The cluster alpha has three members and TLS, and the
// cluster beta has one member.
func onFakeEngine(t *testing.T, body func(*harness.World)) *record.Record {
	t.Helper()
	completed := false
	result := harness.Execute(t.Context(), fakeEngine{t.TempDir()}, harness.Scenario{
		Name: "on-paper", Clusters: []harness.Spec{{Name: "alpha", Members: 3, TLS: true}, {Name: "beta", Members: 1}},
		Body: func(w *harness.World) {
			body(w)
			completed = true
		},
	}, harness.Candidate{
		Name:      "nobody",
		Workloads: []*harness.Workload{{Name: "nothing", Programs: func() []harness.Program { return nil }}},
	}, harness.Options{})
	require.True(t, completed, "the scenario did not finish: %s", result)
	return result.Record
}
