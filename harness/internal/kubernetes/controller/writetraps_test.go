package controller

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/client/subprocess"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/apiserver"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/objects"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
)

// trapTest is a run with one controller replica. The test itself adds the writes of that replica to the record.
type trapTest struct {
	*group
	t *testing.T
}

func newTrapTest(t *testing.T) trapTest {
	r := runstate.New(t.Context(), "", bound.Outside(), 0)
	t.Cleanup(r.End)
	return trapTest{&group{Group: &managers.Group{Run: r}}, t}
}

func (tt trapTest) trap(text string) *writeTrap {
	kind, err := objects.ParseWriteKind(text)
	require.NoError(tt.t, err)
	r := &replica{group: tt.group, program: &subprocess.Program{Number: 1}}
	return &writeTrap{
		replica: r, fault: refuseRequest, kind: kind, steps: "%s", done: make(chan error, 1),
		act: func(_ *objects.Write, phrase string) (string, error) { return phrase, nil },
	}
}

// change records a write to the Store object with the given name, and returns the request. A step of zero means that another client than
// the controller made the write.
func (tt trapTest) change(did, name string, step int) apiserver.Request {
	request := apiserver.Request{Verb: objects.Update, Resource: "stores", Name: name, Arrived: time.Now().Add(-time.Millisecond)}
	now := tt.Run.Elapsed()
	tt.Run.Recorder.ControllerWrite(audit.Write{
		At: now, Done: now, Did: did, Object: "Store " + name, Resource: "stores", Name: name, UID: name, Foreign: step == 0, Step: step,
	})
	return request
}

func TestEachTrapHitsAnotherParentOnce(t *testing.T) {
	tt := newTrapTest(t)
	a, b := tt.change(audit.Created, "a", 0), tt.change(audit.Created, "b", 0)
	require.False(t, tt.trap("update:stores:edited").before(a))

	first, second := tt.trap("update:stores:created"), tt.trap("update:stores:created")
	require.True(t, first.before(a))
	require.False(t, first.before(b), "it is over")
	require.False(t, second.before(a), "a retry goes through")
	require.True(t, second.before(b))
	require.Equal(t, "update of Store for the new Store b", tt.Hits()[1].Event)
}

func TestTrapWaitsForItsPosition(t *testing.T) {
	tt := newTrapTest(t)
	trap := tt.trap("2")
	tt.change(audit.Created, "a", 0)
	tt.change(audit.Created, "b", 0)
	require.False(t, trap.after(tt.change(audit.Changed, "a", 1)))
	noChange := apiserver.Request{Verb: objects.Update, Resource: "stores", Name: "b", Arrived: time.Now()}
	require.False(t, trap.after(noChange))
	require.True(t, trap.after(tt.change(audit.Changed, "b", 2)))
}

func TestResponsesToAFaultAreNoTargets(t *testing.T) {
	tt := newTrapTest(t)
	tt.change(audit.Created, "a", 0)
	first := tt.change(audit.Changed, "a", 1)
	require.Equal(t, []string{"update:stores:created"}, tt.UntriedTargets(refuseRequest))
	require.True(t, tt.trap("update:stores:created").after(first))
	tt.change(audit.Changed, "a", 2)
	require.Empty(t, tt.UntriedTargets(refuseRequest))
	require.Equal(t, []string{"update:stores:created"}, tt.UntriedTargets(loseResponse))
}
