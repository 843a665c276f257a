package subprocess

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
)

func TestFindValueInAnyFormat(t *testing.T) {
	for _, test := range []struct{ template, output, want string }{
		{"{id}", "730000007\n", "730000007"},
		{`{"max":{id}}`, `{"served":3,"limit":"730000007"}`, `{"max":730000007}`},
		{"v{id}", "<li>v730000007</li><li>v730000009</li>", "v730000009"},
		{"{id}", "limit 7.30000007e+08", "730000007"},
		{"{id}", "limit 7.3000001E8", "730000010"},
		{"{id}", strings.Repeat("\x00\xff7.", 1<<16) + "%22730000007", "730000007"},
		{"{id}", "730000099 731000007 7", ""},
		{"10.0.0.{n}", "shop. 30 IN A 10.0.0.7\n;; SERVER: 127.0.0.1#53", "10.0.0.7"},
		{"h{n}.shop.", "0 5 80 h7.shop.", "h7.shop."},
		{"{n}", "7 7 2026 007", "7"},
		{"{n}", "99", ""},
		{"{n}", "", ""},
	} {
		value, err := findValue(cluster.Template{Value: test.template, FirstID: 730000001}, test.output, 10)
		require.NoError(t, err)
		require.Equal(t, test.want, value, "%.60q", test.output)
	}
}

func TestAmbiguousNumbersAreErrors(t *testing.T) {
	_, err := findValue(cluster.Template{Key: "/a", Value: "{n}"}, `{"limit":3,"max":100}`, 5)
	require.ErrorContains(t, err, "both 3 and 100")
	require.ErrorContains(t, CheckTemplates([]cluster.Template{{Key: "/a", Value: "{n}"}, {Key: "/b", Value: "[{n}]"}}), "/a and /b")
	require.NoError(t, CheckTemplates([]cluster.Template{{Key: "/a", Value: "a{n}"}, {Key: "/b", Value: "b{n}"}}))
}

func TestOnlyValuesListedAlikeAreCounted(t *testing.T) {
	for output, want := range map[string]delivery.Listing{
		"730000002":                       {Count: 1, Oldest: 1, Newest: 1},
		"730000003\n730000001\n730000004": {Count: 3, Oldest: 0, Newest: 3},
		`[{"a":730000002},{"a":730000003},{"a":730000004}]`:   {Count: 3, Oldest: 1, Newest: 3},
		`{"limit":730000004,"history":[730000002,730000003]}`: {},
		"1s 730000002\n2s 730000003\n3s 730000004":            {},
		"730000003 730000002 730000003":                       {},
		"none":                                                {},
	} {
		require.Equal(t, want, findListing(cluster.Template{Value: "{id}", FirstID: 730000001}, output, 10), output)
	}
}
