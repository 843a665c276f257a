package point

import (
	"slices"
	"strconv"
	"strings"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	requests "github.com/stormwatch/stormwatch/harness/internal/model/request"
)

// Methods returns etcd's unary gRPC methods, sorted: "Range", "Put", "Txn", "LeaseGrant" and so on. No two services have methods of the
// same name. The caller must not change the list.
func Methods() []string { return methods() }

var methods = sync.OnceValue(func() []string {
	var all []string
	for _, service := range []grpc.ServiceDesc{
		pb.KV_ServiceDesc, pb.Lease_ServiceDesc, pb.Cluster_ServiceDesc, pb.Maintenance_ServiceDesc, pb.Auth_ServiceDesc,
	} {
		for _, m := range service.Methods {
			all = append(all, m.MethodName)
		}
	}
	slices.Sort(all)
	return all
})

// supportedKinds lists the kinds of decisions that each failpoint supports. The keys omit any suffix, such as a peer, a gRPC method or a
// manager's number.
var supportedKinds = map[Name][]Kind{
	WALSave:          {Delay, Hang, Fail},
	Apply:            {Delay, Hang},
	Resolve:          {Delay, Hang, Refuse},
	ClientAccept:     {Drop, Delay, Hang, Refuse, Reset},
	ClientRead:       {Drop, Delay, Hang, Reset},
	ClientWrite:      {Drop, Delay, Hang, Reset},
	ProgressRequest:  {Drop, Delay, Hang},
	ProgressResponse: {Drop, Delay, Hang},
	WatchEvent:       {Drop, Delay, Hang},
	WatchCreate:      {Drop, Delay, Hang},
	LeaseKeepAlive:   {Drop, Delay, Hang},
	unary:            {Drop, Delay, Hang, Fail},
	peerSend:         {Drop, Delay, Hang, Reset},
	peerRecv:         {Drop, Delay, Hang, Reset},
}

// Kinds returns the kinds of decisions that the failpoint supports; none if there is no failpoint of this name.
func (n Name) Kinds() []Kind {
	n, _ = n.Manager()
	base, of, _ := strings.Cut(string(n), "/")
	switch base {
	case string(WatchEvent): // valid with or without a key as its suffix
	case peerSend, peerRecv:
		if of == "" {
			return nil
		}
	case request:
		return requestKinds(of)
	case unary:
		if !slices.Contains(Methods(), of) {
			return nil
		}
	default:
		if of != "" {
			return nil
		}
	}
	return slices.Clone(supportedKinds[Name(base)])
}

// requestKinds returns the kinds of decisions that a request failpoint supports. text is the part of its name after "request/", such as
// "1/Put:/shop/*", which gives a manager's number and a kind of request.
func requestKinds(text string) []Kind {
	number, text, _ := strings.Cut(text, "/")
	manager, _ := strconv.Atoi(number)
	kind, err := requests.Parse(text, ^requests.Class(0))
	switch {
	case err != nil || kind.String() != text || manager < 1 || manager > Managers:
		return nil
	case kind.Class() == requests.Watch:
		return []Kind{Reset, Fail}
	case kind.Class() == requests.Read:
		return []Kind{Delay, Hang, Fail}
	case kind.Method == "LeaseKeepAlive":
		return []Kind{Delay, Hang, Refuse}
	}
	return []Kind{Drop, Delay, Hang, Refuse, Fail}
}

// memberPoints returns all failpoints of a member with these peers, sorted.
func memberPoints(peers []string) []Name {
	var all []Name
	for n := range supportedKinds {
		if n != peerSend && n != peerRecv && n != unary {
			all = append(all, n)
		}
		if isClient(n) {
			for manager := range Managers {
				all = append(all, n.Of(manager+1))
			}
		}
	}
	for _, m := range Methods() {
		all = append(all, Unary(m))
	}
	for _, p := range peers {
		all = append(all, PeerSend(p), PeerRecv(p))
	}
	slices.Sort(all)
	return all
}
