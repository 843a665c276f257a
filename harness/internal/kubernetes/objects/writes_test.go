package objects

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
	"github.com/stormwatch/stormwatch/harness/record"
)

// history builds a History from lines such as "work created Store a" and "replica changed Store a status", which are 400 ms apart. The
// first word is the writer: the workload or a replica of the controller. A Pod or a ConfigMap is owned by the Store of the same name. An
// optional fifth word is a subresource, or "finalized" if the object has a finalizer after the write.
func history(lines ...string) *History {
	r := &record.Record{}
	for i, line := range lines {
		word := append(strings.Fields(line), "")
		d := audit.Write{
			At: time.Duration(i) * 400 * time.Millisecond, Foreign: word[0] == "work", Did: word[1], Object: word[2] + " ns/" + word[3],
			Resource: strings.ToLower(word[2]) + "s", Name: "ns/" + word[3], UID: uidOf(word[2], word[3]),
		}
		if word[2] == "Pod" || word[2] == "ConfigMap" {
			d.Owner = uidOf("Store", word[3])
		}
		if word[4] == "finalized" {
			d.Finalizers = "shop/grant"
		} else if word[4] != "" {
			d.Object += " (" + word[4] + ")"
		}
		r.Kubernetes.Writes = append(r.Kubernetes.Writes, d)
	}
	return HistoryOf(r)
}

func uidOf(kind, name string) string {
	return fmt.Sprintf("%08x-0000-0000-0000-%012x", kind[:3], name)
}

// lifeOf returns the writes for a Store that is created and then edited.
func lifeOf(name string) []string {
	return strings.Split(strings.ReplaceAll("work created Store @, replica changed Store @, replica created ConfigMap @, "+
		"replica created Pod @, work changed Store @, replica changed ConfigMap @, replica changed Store @ status, "+
		"replica changed Store @ status", "@", name), ", ")
}

func texts(kinds []WriteKind) (list []string) {
	for _, k := range kinds {
		list = append(list, k.String())
	}
	return list
}

func TestKindsNameWhatHappenedToTheParent(t *testing.T) {
	h := history(append(lifeOf("a"), "replica created Secret shared", "work deleted Store a", "replica changed Store a",
		"work created Store b", "work changed Store b", "replica created Pod b")...)
	var kinds []WriteKind
	for _, w := range h.Writes {
		kinds = append(kinds, w.Kind)
		read, err := ParseWriteKind(w.Kind.String())
		require.NoError(t, err)
		require.Equal(t, w.Kind, read)
	}
	require.Equal(t, []string{
		"update:stores:created", "create:configmaps:created", "create:pods:created", "update:configmaps:edited",
		"update:stores/status:edited", "update:stores/status:edited:2", "create:secrets", "update:stores:deleted", "create:pods:created",
	}, texts(kinds))
	require.Equal(t, "update of ConfigMap for the edited Store ns/a", h.Phrase(h.Writes[3]))
	require.Equal(t, "update of Store/status (number 2) for the edited Store ns/a", h.Phrase(h.Writes[5]))
	require.Equal(t, "creation of Secret", h.Phrase(h.Writes[6]))
	require.True(t, WriteKind{Verb: Update, Resource: "configmaps"}.Includes(h.Writes[3]))
	require.False(t, WriteKind{Verb: Update, Resource: "stores"}.Includes(h.Writes[4]), "a subresource is another kind")
}

func TestParseRejectsOtherTexts(t *testing.T) {
	for _, text := range []string{"", "0", "-1", "create", "patch:pods", "create:Pod", "create:pods:new", "create:pods:created:0"} {
		_, err := ParseWriteKind(text)
		require.ErrorContains(t, err, "as in update:configmaps:edited", text)
	}
}

func TestPreviewFindsTheParentInAnyEncoding(t *testing.T) {
	binary := []byte("k8s\x00\x12$" + uidOf("Other", "x") + "\"$" + uidOf("Store", "a") + "0\x01")
	for want, request := range map[string][3]string{
		"create:secrets:edited":         {Create, "secrets", "ns"},
		"create:services:edited":        {"", "services", "ns/a"},
		"update:pods:edited":            {"", "pods", "ns/a"},
		"update:stores/status:edited:3": {Update, "stores/status", "ns/a"},
		"delete:pods:edited":            {Delete, "pods", "ns/a"},
		"create:pods/eviction:edited":   {Create, "pods/eviction", "ns/a"},
		"update:secrets":                {Update, "secrets", "ns/unknown"},
	} {
		require.Equal(t, want, history(lifeOf("a")...).Preview(request[0], request[1], request[2], binary).Kind.String())
	}
}

func TestKillsBeginWithTheFirstChildOfEachReconcile(t *testing.T) {
	h := history(append(lifeOf("a"), lifeOf("b")...)...)
	for seed := range uint64(10) {
		kinds := texts(h.Kinds(0, ForKill, seed))
		require.ElementsMatch(t, []string{"create:configmaps:created", "update:configmaps:edited"}, kinds[:2])
		require.ElementsMatch(t, []string{"update:stores:created", "update:stores/status:edited"}, kinds[2:], "no last write")
	}
}

func TestWritesThatMayNotRecurComeLast(t *testing.T) {
	start := []string{"replica created Secret x", "replica created Secret y"}
	h := history(append(append(start, lifeOf("a")...), lifeOf("b")...)...)
	kinds := texts(h.Kinds(0, ForFailure, 1))
	require.Equal(t, []string{"update:stores/status:edited:2", "create:secrets"}, kinds[5:])
	require.NotContains(t, texts(h.Kinds(time.Second, ForFailure, 1)), "create:secrets")
}

func TestOnlyOneOfSeveralParentsIsDeleted(t *testing.T) {
	setting := []string{"work created Setting main", "replica changed Setting main status"}
	require.Nil(t, history(append(setting, lifeOf("a")...)...).Oldest())
	all := append(append(append(setting, lifeOf("a")...), lifeOf("b")...), lifeOf("c")...)
	require.Equal(t, "Store ns/a", history(all...).Oldest().Object)
	require.Equal(t, "Store ns/b", history(append(all, "work deleted Store a")...).Oldest().Object)
}

func TestOnlyWatchedResourcesLag(t *testing.T) {
	watches := []audit.ObjectWatch{{Key: "stores"}, {Key: "pods ns app=store"}, {Key: "configmapsets"}, {Key: "nodes"}}
	require.Equal(t, []string{"pods", "stores"}, history(lifeOf("a")...).Resources(0, watches))
}

func TestObjectWithoutOwnerIsForParentInItsName(t *testing.T) {
	for name, want := range map[string]string{"grant-a": "ns/a", "grant-a-2": "ns/a-2", "a-20": "ns/a", "grant": "", "grant-idle": ""} {
		h := history(slices.Concat(lifeOf("a-2"), lifeOf("a"), []string{"work created Store idle"})...)
		body := []byte(`{"kind":"Role","metadata":{"name":"` + name + `"}}`)
		for _, w := range []*Write{h.Preview(Create, "roles", "", body), h.Preview(Delete, "roles", name, nil)} {
			reconcile := cmp.Or(w.Reconcile, &Reconcile{Parent: &Object{}})
			require.Equal(t, want, reconcile.Parent.Name, name)
		}
	}
}

func TestCleanupIsForDeletedParentWithFinalizer(t *testing.T) {
	lines := []string{
		"work created Store a", "replica changed Store a finalized", "replica created Pod a", "replica created Role grant-a",
		"work created Store b", "replica changed Store b finalized", "replica created Pod b", "work deleted Store a finalized",
	}
	for _, c := range []struct {
		verb, resource, name string
		want                 bool
	}{
		{Delete, "pods", "ns/a", true},
		{Delete, "roles", "ns/grant-a", true},
		{Delete, "roles", "ns/7f3e", true},
		{Update, "roles", "ns/7f3e", false},
		{Update, "stores", "ns/a", false},
		{Delete, "pods", "ns/b", false},
		{Delete, "roles", "ns/grant-b", false},
	} {
		h := history(lines...)
		require.Equal(t, c.want, h.Preview(c.verb, c.resource, c.name, nil).IsCleanup, c)
	}

	twice := history(append(lines, "replica deleted Role 7f3e", "replica deleted Role grant-a")...)
	require.Equal(t, []string{"delete:roles:deleted", "delete:roles:deleted:2"}, texts(twice.CleanupKinds()))

	many := []string{"replica deleted Role w", "replica deleted Role x", "replica deleted Role y", "replica deleted Role z"}
	require.Contains(t, texts(history(append(lines, many...)...).CleanupKinds()), "delete:roles:deleted:4", "no fault is planned for it")

	gone := history(append(lines, "replica changed Store a")...)
	require.False(t, gone.Preview(Delete, "pods", "ns/a", nil).IsCleanup)
	require.True(t, gone.ParentsHaveFinalizers())
	require.False(t, history(lifeOf("a")...).ParentsHaveFinalizers())
}

func TestParentDeletedSince(t *testing.T) {
	before := history(lifeOf("a")...)
	after := history(append(lifeOf("a"), "work deleted Store a")...)
	require.True(t, after.WasDeletedSince(before.Objects[0]))
	require.False(t, before.WasDeletedSince(before.Objects[0]))
	require.False(t, after.WasDeletedSince(after.Objects[0]))
}
