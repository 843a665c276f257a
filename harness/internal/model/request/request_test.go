package request

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
)

func TestOfNamesMethodShapeAndKey(t *testing.T) {
	prefix := &pb.RangeRequest{Key: []byte("/a/"), RangeEnd: []byte("/a0")}
	read := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: prefix}}
	put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte("/b")}}}
	nested := &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Success: []*pb.RequestOp{put}}}}
	for want, message := range map[string]any{
		"Range:/a/*":        prefix,
		"Range:/a":          &pb.RangeRequest{Key: []byte("/a"), Limit: 1},
		"PartialRange:/a/*": &pb.RangeRequest{Key: prefix.Key, RangeEnd: prefix.RangeEnd, CountOnly: true},
		"TxnRange:/a/*":     &pb.TxnRequest{Success: []*pb.RequestOp{read}},
		"TxnPut:/b":         &pb.TxnRequest{Success: []*pb.RequestOp{read, nested}},
		"CompareAndPut:/b":  &pb.TxnRequest{Compare: []*pb.Compare{{}}, Success: []*pb.RequestOp{read}, Failure: []*pb.RequestOp{put}},
		"Watch:*":           &pb.WatchCreateRequest{Key: []byte{0}, RangeEnd: []byte{0}},
		"LeaseGrant":        &pb.LeaseGrantRequest{TTL: 10},
	} {
		r, ok := Of(message)
		require.True(t, ok, want)
		require.Equal(t, want, r.String())
	}
	for _, message := range []any{&pb.StatusRequest{}, &pb.TxnRequest{}, &pb.RangeRequest{Key: prefix.Key, Serializable: true}} {
		_, ok := Of(message)
		require.False(t, ok, "%T", message)
	}
}

func TestPatternHidesWhatDiffersBetweenRuns(t *testing.T) {
	for key, want := range map[string]string{
		"/lock/694d9b1f3c2a7e05":                          "/lock/*",
		"/nodes/0b9f6c1e-aa2d-4c5e-8f3a-abcdefabcdef/ttl": "/nodes/*/ttl",
		"/api/v3/node-2/127.0.0.1:43211":                  "/api/v3/node-2/*:*",
		"/ids/\x00\x01\xff":                               "/ids/*",
		"/商店/订单/12345":                                    "/商店/订单/*",
		"/größe/\x00é":                                    "/größe/*",
		"/" + strings.Repeat("店", 50):                     "/" + strings.Repeat("店", 39) + "*",
		strings.Repeat("a/", 100):                         strings.Repeat("a/", 60) + "*",
	} {
		require.Equal(t, want, Pattern(delivery.Range{Key: key}))
		require.Equal(t, want, Pattern(delivery.Range{Key: want}), "a pattern is its own pattern")
	}
}

func TestKindSurvivesASchedule(t *testing.T) {
	kind := Kind{"Put", `/a b,c;(d)#e='f' at 5% 商店、€`}
	require.NotRegexp(t, `[ ,;()#=']`, kind.String())
	parsed, err := Parse(kind.String(), Write)
	require.NoError(t, err)
	require.Equal(t, kind, parsed)
}

func TestParseSaysWhatWouldBeRight(t *testing.T) {
	for text, want := range map[string]string{
		"Pit:/a": "Put", "Range:/a": "it cannot hit a Range, only Campaign, Delete", "Put:5%": "write % as %25",
		"LeaseGrant:/a": "has no key",
	} {
		_, err := Parse(text, Write|Lease)
		require.ErrorContains(t, err, want)
	}
}

func TestStarStandsForAnyText(t *testing.T) {
	for _, c := range []struct {
		pattern, key string
		want         bool
	}{
		{"/shop/*", "/shop/limit", true},
		{"/shop/*", "/shop/orders/*", true},
		{"/*/*", "/商店/限额", true},
		{"/*/limit", "/shop/limit", true},
		{"/*/limit", "/limit", false},
		{"/shop/*", "/shops", false},
		{"/shop", "/shop/limit", false},
		{"/shop/limit", "/shop/*", false},
	} {
		require.Equal(t, c.want, Kind{"Put", c.pattern}.Includes(Kind{"Put", c.key}), c)
	}
	require.False(t, Kind{"Put", "*"}.Includes(Kind{"Delete", "/a"}))
}

func TestSerializableReadOfValuesGetsTrials(t *testing.T) {
	read := &pb.RangeRequest{Key: []byte("/a/"), RangeEnd: []byte("/a0"), Serializable: true}
	r, getsTrials := OfCall(pb.KV_Range_FullMethodName, read)
	require.True(t, getsTrials)
	require.Equal(t, "SerializableRange:/a/*", r.String())

	r, _ = Of(read)
	require.Equal(t, "Range:/a/*", r.String(), "the runs of Chaos and Explore are named after this")

	read.CountOnly = true
	_, getsTrials = OfCall(pb.KV_Range_FullMethodName, read)
	require.False(t, getsTrials)
}
