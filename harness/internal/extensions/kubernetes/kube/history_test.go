package kube

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// auditLog feeds a History with writes, one per second.
type auditLog struct {
	*testing.T
	History
	now int
}

// write adds a write by a replica, or by another client if replica is zero. more is added to the object's metadata.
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
		{"create", "a", 10, "", true, "a creation"},
		{"patch", "a", 10, "", false, "the same version"},
		{"patch", "a", 12, "", true, "a new version"},
		{"patch", "b", 11, "", false, "a version from before the request, by a writer that no log shows"},
		{"delete", "a", 13, terminating + `,"finalizers":["f"]`, true, "a deletion that waits for a finalizer"},
		{"delete", "a", 13, terminating + `,"finalizers":["f"]`, false, "that deletion again"},
		{"update", "a", 13, terminating, true, "the removal of the last finalizer"},
		{"create", "c", 5, "", true, "a creation after a restore"},
		{"patch", "c", 6, "", true, "a change after a restore"},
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
	const parent = -1 // another client writes the parent
	for name, test := range map[string]struct {
		writes [][2]int // the replica, and the size that it writes
		undoes string
	}{
		"an earlier value":              {[][2]int{{1, 1}, {2, 2}, {1, 1}}, "data.size"},
		"a new value":                   {[][2]int{{1, 1}, {2, 2}, {1, 3}}, ""},
		"its own write":                 {[][2]int{{1, 1}, {1, 2}, {1, 1}}, ""},
		"another client's write":        {[][2]int{{1, 1}, {0, 2}, {1, 1}}, ""},
		"the parent has changed":        {[][2]int{{1, 1}, {2, 2}, {parent, 0}, {1, 1}}, ""},
		"the field goes back and forth": {[][2]int{{1, 1}, {1, 2}, {1, 1}, {2, 2}, {1, 1}}, ""},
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
