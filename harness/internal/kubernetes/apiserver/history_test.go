package apiserver

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// auditLog is a fake audit log of an API server. It adds one write per second to a History.
type auditLog struct {
	*testing.T
	History
	now int
}

// write adds a write of a ConfigMap by the given replica, or by another client if replica is zero. The JSON fields in more are appended to
// the metadata of the ConfigMap.
func (l *auditLog) write(replica int, verb, name string, version, size int, more string) (d AuditEntry, change bool) {
	l.now++
	user, code := controllerUser, map[string]int{"create": 201}[verb]
	if replica == 0 {
		user = harnessUser
	}
	d = parseEntry(l.T, verb, `"resource":"configmaps","name":"`+name+`"`, max(code, 200), fmt.Sprintf(`,"user":{"username":%q},`+
		`"responseObject":{"kind":"ConfigMap","metadata":{"name":%q,"uid":%[2]q,"resourceVersion":"%d"%s},"data":{"size":%d}}`,
		user, name, version, more, size))
	d.Received, d.Answered = time.Unix(int64(l.now), 0), time.Unix(int64(l.now), 1)
	return d, l.Add(max(replica, 1), &d)
}

const ownedByParent = `,"ownerReferences":[{"uid":"parent"}]`

func TestWriteWithOldVersionIsNoChange(t *testing.T) {
	const terminating = `,"deletionTimestamp":"2026-12-21T20:00:00Z"`
	l := &auditLog{T: t}
	for _, w := range []struct {
		verb, name string
		version    int
		more       string
		change     bool
		why        string
	}{
		{"create", "a", 10, "", true, "creating an object is a change"},
		{"patch", "a", 10, "", false, "a patch that keeps the version is no change"},
		{"patch", "a", 12, "", true, "a patch that gives a new version is a change"},
		{"patch", "b", 11, "", false, "a patch that returns a version from before the request is no change"},
		{"delete", "a", 13, terminating + `,"finalizers":["f"]`, true, "a deletion that waits for a finalizer is a change"},
		{"delete", "a", 13, terminating + `,"finalizers":["f"]`, false, "repeating a pending deletion is no change"},
		{"update", "a", 13, terminating, true, "removing the last finalizer is a change"},
		{"create", "c", 5, "", true, "a creation with a low version after a restore is a change"},
		{"patch", "c", 6, "", true, "a patch with a low version after a restore is a change"},
	} {
		_, change := l.write(1, w.verb, w.name, w.version, 0, w.more)
		require.Equal(t, w.change, change, w.why)
	}
}

func TestStepsCountFromAnotherClientsWrite(t *testing.T) {
	l := &auditLog{T: t}
	var steps []int
	for i, w := range []struct {
		replica          int
		verb, name, more string
	}{
		{1, "create", "own", ""},
		{0, "create", "parent", ""},
		{1, "create", "child", ownedByParent},
		{1, "patch", "parent", ""},
		{0, "patch", "parent", ""},
		{2, "patch", "child", ownedByParent},
	} {
		d, _ := l.write(w.replica, w.verb, w.name, i+1, 0, w.more)
		steps = append(steps, d.Step)
	}
	require.Equal(t, []int{0, 0, 1, 2, 0, 1}, steps)
}

func TestUndoingNeedsAnotherReplicasValue(t *testing.T) {
	// In place of a replica's number, parent means that another client writes the parent object.
	const parent = -1
	for name, test := range map[string]struct {
		// Each write is the number of a replica (0 for another client) and the value that it gives to data.size.
		writes [][2]int
		undoes string
	}{
		"reports an undo when a replica restores its value over that of another replica": {
			[][2]int{{1, 1}, {2, 2}, {1, 1}}, "data.size",
		},
		"reports no undo when a replica writes a value that the field never had": {
			[][2]int{{1, 1}, {2, 2}, {1, 3}}, "",
		},
		"reports no undo when a replica reverts its own write": {
			[][2]int{{1, 1}, {1, 2}, {1, 1}}, "",
		},
		"reports no undo when a replica reverts the write of a client that is no replica": {
			[][2]int{{1, 1}, {0, 2}, {1, 1}}, "",
		},
		"reports no undo when the parent object changed before the old value returned": {
			[][2]int{{1, 1}, {2, 2}, {parent, 0}, {1, 1}}, "",
		},
		"reports no undo when the field already alternated under a single replica": {
			[][2]int{{1, 1}, {1, 2}, {1, 1}, {2, 2}, {1, 1}}, "",
		},
	} {
		l := &auditLog{T: t}
		d, _ := l.write(0, "create", "parent", 1, 0, "")
		for i, w := range test.writes {
			if w[0] == parent {
				l.write(0, "patch", "parent", i+2, i+1, "")
			} else {
				d, _ = l.write(w[0], "patch", "child", i+2, w[1], ownedByParent)
			}
		}
		require.Equal(t, test.undoes, d.Undoes, name)
	}
}

func TestRecreatingDeletedChildUndoes(t *testing.T) {
	l := &auditLog{T: t}
	l.write(1, "create", "child", 1, 1, ownedByParent)
	l.write(2, "patch", "child", 2, 2, ownedByParent)
	deletion, _ := l.write(2, "delete", "child", 0, 0, "")
	creation, _ := l.write(1, "create", "child", 4, 2, ownedByParent)
	require.Equal(t, []string{existenceField, existenceField}, []string{deletion.Undoes, creation.Undoes})
}
