package apiserver

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
)

func parseEntry(t *testing.T, verb, of string, code int, more string) AuditEntry {
	t.Helper()
	d, ok := ParseAuditEntry(fmt.Sprintf(`{"verb":%q,"objectRef":{"namespace":"a",%s},"responseStatus":{"code":%d}%s}`, verb, of, code,
		more))
	require.True(t, ok)
	return d
}

const pod, lease = `"resource":"pods","name":"b"`, `"apiGroup":"coordination.k8s.io","resource":"leases","name":"b"`

func TestParseAuditEntry(t *testing.T) {
	at := time.Date(2026, 12, 21, 20, 0, 0, 5e8, time.UTC)
	status := audit.Write{Did: "changed", Object: "Pod a/b (status)", Resource: "pods", Name: "a/b"}
	require.Equal(t, AuditEntry{Write: status, Received: at, list: "/api/pods"},
		parseEntry(t, "patch", pod+`,"subresource":"status"`, 200,
			`,"responseObject":{"kind":"Pod"},"requestReceivedTimestamp":"2026-12-21T20:00:00.500000Z"`))
	require.Equal(t, audit.Write{Did: "deleted", Object: "pods a/b", Resource: "pods", Name: "a/b", Checked: true},
		parseEntry(t, "delete", pod, 200, `,"requestObject":{"preconditions":{"resourceVersion":"7"}}`).Write)
	require.True(t, parseEntry(t, "delete", pod, 200, `,"user":{"username":"stormwatch"}`).Foreign)
	require.Equal(t, audit.Created, parseEntry(t, "patch", pod, 201, "").Did, "by a server-side apply")
	require.Empty(t, parseEntry(t, "update", lease, 409, "").Did, "it only contends")
	require.True(t, parseEntry(t, "update", pod, 409, "").Conflict)
	require.True(t, parseEntry(t, "delete", pod, 504, "").Foreign, "it may have happened, and is not held against the replica")
	require.Equal(t, AuditEntry{Write: audit.Write{Object: "pods a app=x"}, Watch: "7"},
		parseEntry(t, "watch", `"resource":"pods"`, 200,
			`,"auditID":"7","stage":"ResponseStarted","requestURI":"/api/v1/pods?labelSelector=app%3Dx&resourceVersion=9"`))
	require.Equal(t, AuditEntry{Write: audit.Write{Object: "leases a/b"}, Lease: LeaseKey("a/b")},
		parseEntry(t, "get", lease, 404, ""))
	require.Equal(t,
		AuditEntry{
			Write: audit.Write{Did: "changed", Object: "Lease a/b"}, Lease: LeaseKey("a/b"), Holder: "h", Renewed: at,
			Duration: 15 * time.Second,
		},
		parseEntry(t, "update", lease, 200, `,"responseObject":{"kind":"Lease","spec":{"holderIdentity":"h","leaseDurationSeconds":15,`+
			`"renewTime":"2026-12-21T20:00:00.500000Z"}}`))
}

func TestContentHashIgnoresNames(t *testing.T) {
	create := func(name, image string) AuditEntry {
		return parseEntry(t, "create", `"resource":"pods"`, 201, fmt.Sprintf(`,"responseObject":{"kind":"Pod","metadata":{"name":%q,`+
			`"uid":"uid-%[1]s","ownerReferences":[{"uid":"parent"}]},"spec":{"hostname":%[1]q,"image":%q}}`, name, image))
	}
	first := create("b-x7k", "web")
	require.Equal(t, []string{"Pod a/b-x7k", "parent"}, []string{first.Object, first.Owner})
	require.Equal(t, first.Content, create("b-9q2", "web").Content)
	require.NotEqual(t, first.Content, create("b-9q2", "db").Content)
}

func TestRefusedChangesAreLeftOut(t *testing.T) {
	for _, line := range []string{
		`{"verb":"update","objectRef":{"resource":"pods","namespace":"a","name":"b"},"responseStatus":{"code":403}}`,
		`{"verb":"create","objectRef":{"resource":"pods","namespace":"a","name":"b"},"responseStatus":{"code":409}}`,
		`{"verb":"update","requestURI":"/api/v1/namespaces/a/pods/b?dryRun=All","objectRef":{},"responseStatus":{"code":200}}`,
		`{"verb":"delete","requestObject":{"dryRun":["All"]},"objectRef":{},"responseStatus":{"code":200}}`,
		`{"verb":"create","requestObject":{"deleteOptions":{"dryRun":["All"]}},"objectRef":{},"responseStatus":{"code":201}}`,
		`{"verb":"deletecollection","responseObject":{"items":[]},"objectRef":{},"responseStatus":{"code":200}}`,
		`W1221 20:00:00.500000 1 main.go:1] a line of the server's own log`,
	} {
		_, ok := ParseAuditEntry(line)
		require.False(t, ok, line)
	}
}
