package apiserver

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
)

func TestPartialAnswersShowNoContent(t *testing.T) {
	answer := func(kind string) string {
		return fmt.Sprintf(`,"responseObject":{"kind":%q,"metadata":{"name":"b","uid":"1"},"spec":{"replicas":2}}`, kind)
	}
	require.Equal(t, audit.Write{Did: "changed", Object: "pods a/b (scale)", Resource: "pods", Name: "a/b", Partial: true},
		parseEntry(t, "patch", pod+`,"subresource":"scale"`, 200, answer("Scale")).Write)
	d := parseEntry(t, "patch", pod, 200, answer("PartialObjectMetadata"))
	require.Equal(t, []any{"pods a/b", "1", true, uint64(0)}, []any{d.Object, d.UID, d.Partial, d.Content})
	require.Nil(t, d.fields)
	require.False(t, parseEntry(t, "patch", pod+`,"subresource":"status"`, 200, answer("Pod")).Partial)
}

func TestScalingHidesWhoSetAField(t *testing.T) {
	l := &auditLog{T: t}
	l.write(1, "create", "a", 1, 1, "")
	l.write(2, "patch", "a", 2, 2, "")
	scale := parseEntry(t, "patch", `"resource":"configmaps","name":"a","subresource":"scale"`, 200, "")
	l.Add(2, &scale)
	d, _ := l.write(1, "patch", "a", 4, 1, "")
	require.Empty(t, d.Undoes)
}

func TestStatusTextHasOnlyWords(t *testing.T) {
	require.Equal(t, "phase Running, Ready, not Synced (Timeout)", statusText(json.RawMessage(`{"status":{"phase":"Running",`+
		`"state":{"a":1},"status":"logs in as a:b","conditions":[{"type":"Synced","status":"False","reason":"Timeout"},`+
		`{"type":"Ready","status":"True","reason":"Fine"},{"type":"Known","status":"Unknown"}]}}`)))
}

func TestRemovalOfLastFinalizerIsAChange(t *testing.T) {
	const answer = `,"responseObject":{"kind":"Pod","metadata":{"name":"b","uid":"1","resourceVersion":"7","finalizers":["f"],` +
		`"deletionTimestamp":"2026-12-21T20:00:00Z"}}`
	for _, test := range []struct {
		verb, request string
		removes       bool
	}{
		{"update", `{"metadata":{"name":"b"}}`, true},
		{"update", `{"metadata":{"name":"b","finalizers":["f"]}}`, false},
		{"patch", `{"metadata":{"finalizers":null}}`, true},
		{"patch", `[{"op":"remove","path":"/metadata/finalizers/0"}]`, true},
		{"patch", `{"metadata":{"labels":{}}}`, false},
	} {
		var h History
		deletion := parseEntry(t, "delete", pod, 200, answer)
		require.True(t, h.Add(1, &deletion) && deletion.Terminating)
		d := parseEntry(t, test.verb, pod, 200, answer+`,"requestObject":`+test.request)
		require.Equal(t, test.removes, h.Add(1, &d), test.request)
		require.Equal(t, test.removes, d.Finalizers == "", test.request)
	}
}

func TestStatusWordsMayHaveShortNumbers(t *testing.T) {
	for reason, isKept := range map[string]bool{
		"S3Error": true, "HTTP503Error": true, "EC2ToS3Failed": true, "NoIPv6": true, "InvalidX509": true,
		"job-20270105": false, "a1b2c3d4": false,
	} {
		text := statusText(fmt.Appendf(nil, `{"status":{"conditions":[{"type":"Ready","status":"False","reason":%q}]}}`, reason))
		require.Equal(t, isKept, text == "not Ready ("+reason+")", reason)
	}
}

func TestServicesAreComparedWithoutAllocatedAddresses(t *testing.T) {
	content := func(kind, ip string, port, nodePort int) uint64 {
		var d audit.Write
		describe(&d, fmt.Appendf(nil, `{"kind":%q,"metadata":{"name":"shop-x","uid":"uid"},"spec":{"clusterIP":%[2]q,"clusterIPs":[%[2]q],`+
			`"ports":[{"port":%[3]d,"nodePort":%[4]d}],"healthCheckNodePort":%[4]d}}`, kind, ip, port, nodePort))
		return d.Content
	}
	first := content("Service", "10.0.0.1", 80, 30001)
	require.Equal(t, first, content("Service", "10.0.0.2", 80, 30002))
	require.NotEqual(t, first, content("Service", "10.0.0.1", 443, 30001))
	require.NotEqual(t, first, content("Service", "None", 80, 30001), "a headless Service is not a copy of an ordinary one")
	require.NotEqual(t, content("Gateway", "10.0.0.1", 80, 30001), content("Gateway", "10.0.0.2", 80, 30001))
}
