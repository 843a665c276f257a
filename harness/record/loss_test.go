package record

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestQuorumNeedsConnectedHealthyMajority(t *testing.T) {
	const ongoing = -1
	cut := func(pairs ...[2]string) Fault {
		return Fault{Scope: Scope{Cluster: "alpha", Cut: pairs}, To: ongoing}
	}
	cripple := func(members ...string) Fault {
		return Fault{Scope: ScopeOf("alpha", Crippled, members...), To: ongoing}
	}
	elsewhere := cripple("m1", "m2", "m3")
	elsewhere.Scope.Cluster = "beta"
	healed := cripple("m1", "m2", "m3")
	healed.To = s
	for _, test := range []struct {
		name    string
		members []string
		faults  []Fault
		want    bool
	}{
		{"three healthy members have a quorum", []string{"m1", "m2", "m3"}, nil, true},
		{"three members keep their quorum if one fails", []string{"m1", "m2", "m3"}, []Fault{cripple("m1")}, true},
		{"three members lose their quorum if two fail", []string{"m1", "m2", "m3"}, []Fault{cripple("m1"), cripple("m3")}, false},
		{"four members lose their quorum if two fail", []string{"m1", "m2", "m3", "m4"}, []Fault{cripple("m1", "m2")}, false},
		{"five members keep their quorum if two fail", []string{"m1", "m2", "m3", "m4", "m5"}, []Fault{cripple("m1", "m2")}, true},
		{"a single healthy member has a quorum", []string{"m1"}, nil, true},
		{"a single member that fails has no quorum", []string{"m1"}, []Fault{cripple("m1")}, false},
		{"three members keep their quorum if one link is cut", []string{"m1", "m2", "m3"}, []Fault{cut([2]string{"m1", "m2"})}, true},
		{
			"the quorum is lost if one member fails and the link between the others is cut in one direction",
			[]string{"m1", "m2", "m3"},
			[]Fault{cut([2]string{"m2", "m1"}), cripple("m3")},
			false,
		},
		{
			"the quorum is lost if all links are cut",
			[]string{"m1", "m2", "m3"},
			[]Fault{cut([2]string{"m1", "m2"}, [2]string{"m2", "m3"}, [2]string{"m3", "m1"})},
			false,
		},
		{
			"five members have no quorum if each can reach only its two neighbours in a ring",
			[]string{"m1", "m2", "m3", "m4", "m5"},
			[]Fault{cut([2]string{"m1", "m3"}, [2]string{"m2", "m4"}, [2]string{"m3", "m5"}, [2]string{"m4", "m1"}, [2]string{"m5", "m2"})},
			false,
		},
		{"faults on another cluster do not affect the quorum", []string{"m1", "m2", "m3"}, []Fault{elsewhere}, true},
		{"a healed fault does not affect the quorum", []string{"m1", "m2", "m3"}, []Fault{healed}, true},
		{
			"faults on a member that the cluster does not have do not affect the quorum",
			[]string{"m1", "m2", "m3"},
			[]Fault{cripple("m4"), cut([2]string{"m4", "m2"}), cripple("m3")},
			true,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := &Record{Run: &Run{Clusters: []Cluster{{Name: "alpha", Members: test.members}}, Faults: test.faults}}
			require.Equal(t, test.want, r.QuorumAfter("alpha", nil, nil))
		})
	}
}

func TestQuorumAfterMembershipChange(t *testing.T) {
	r := &Record{
		Run: &Run{
			Clusters: []Cluster{{Name: "alpha", Members: []string{"m1", "m2", "m3", "m4"}, Gone: []string{"m1"}}},
			Faults:   []Fault{{Scope: ScopeOf("alpha", Crippled, "m3"), To: -1}},
		},
	}
	left := func(m string) []string { return []string{m} }
	require.False(t, r.QuorumAfter("alpha", nil, left("m2")), "m4 alone of two")
	require.True(t, r.QuorumAfter("alpha", nil, left("m3")))
	require.True(t, r.QuorumAfter("alpha", []string{"m5"}, nil), "three of four")
	require.True(t, r.QuorumAfter("alpha", []string{"m5"}, left("m2")), "two of three")
	require.Equal(t, []string{"m1"}, r.Clusters[0].Gone)
	require.False(t, r.QuorumAfter("beta", nil, nil))
}
