package tidb

import (
	"encoding/json"
	"fmt"
	"net"
	"strconv"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/fakes/internal/instance"
	"github.com/stormwatch/stormwatch/harness"
)

// serverInfo is what a TiDB server writes about itself, as JSON.
type serverInfo struct {
	Version        string            `json:"version"`
	GitHash        string            `json:"git_hash"`
	IP             string            `json:"ip"`
	StatusPort     uint              `json:"status_port"`
	DeployPath     string            `json:"deploy_path"`
	StartTimestamp int64             `json:"start_timestamp"`
	Labels         map[string]string `json:"labels"`
}

// serverKeys returns the two keys with which a TiDB server announces itself. A server counts as a backend only while both keys exist.
func serverKeys(address string) (info, ttl string) {
	return TopologyPrefix + address + "/info", TopologyPrefix + address + "/ttl"
}

// server returns the program of a permanent TiDB server at address (host:port). As in TiDB, only its ttl key has a lease, so its info key
// stays behind when the lease is lost.
func server(address string) harness.Program {
	one := newInstance(address)
	_, ttl := serverKeys(address)
	one.Refresh = func(lease clientv3.LeaseID) []clientv3.Op {
		return []clientv3.Op{clientv3.OpPut(ttl, ttlValue(), clientv3.WithLease(lease))}
	}
	return harness.Program{Name: "tidb " + address, Run: one.Run}
}

// crashingServer returns the program of a TiDB server that is alternately up and down for period load intervals. It leaves its info key
// behind. It never refreshes its ttl key, since a late refresh would bring the server back.
func crashingServer(address string, period int) harness.Program {
	one := newInstance(address)
	_, ttl := serverKeys(address)
	one.Withdraw, one.Period = []clientv3.Op{clientv3.OpDelete(ttl)}, period
	return harness.Program{Name: "tidb " + address, Run: one.Run}
}

// newInstance returns a TiDB server that announces itself.
func newInstance(address string) *instance.Instance {
	info, ttl := serverKeys(address)
	return &instance.Instance{
		Subject: harness.Subject{Kind: Backend, Name: address},
		Announce: func(stamp int64, lease clientv3.LeaseID) (string, []clientv3.Op) {
			ops := []clientv3.Op{
				clientv3.OpPut(info, infoJSON(address, stamp)), clientv3.OpPut(ttl, ttlValue(), clientv3.WithLease(lease)),
			}
			return strconv.FormatInt(stamp, 10), ops
		},
	}
}

// infoJSON returns the content of a server's info key.
func infoJSON(address string, stamp int64) string {
	host, _, _ := net.SplitHostPort(address)
	text, _ := json.Marshal(serverInfo{ // cannot fail for these types
		Version: "8.5.0", GitHash: "none", IP: host, StatusPort: 10080, DeployPath: "/tidb", StartTimestamp: stamp,
	})
	return string(text)
}

// operator returns the program of an operator that replaces one TiDB server by another and back, each time in one transaction, without
// leases.
func operator(one, other string) harness.Program {
	addresses := [2]string{one, other}
	swap := instance.Swap{
		Subjects: [2]harness.Subject{{Kind: Backend, Name: one}, {Kind: Backend, Name: other}},
		Announce: func(index int, stamp int64) (string, []clientv3.Op) {
			info, ttl := serverKeys(addresses[index])
			ops := []clientv3.Op{clientv3.OpPut(info, infoJSON(addresses[index], stamp)), clientv3.OpPut(ttl, ttlValue())}
			return strconv.FormatInt(stamp, 10), ops
		},
		Withdraw: func(index int) []clientv3.Op {
			info, ttl := serverKeys(addresses[index])
			return []clientv3.Op{clientv3.OpDelete(info), clientv3.OpDelete(ttl)}
		},
		Period: 2 * churnPeriod,
	}
	return harness.Program{Name: fmt.Sprintf("operator of %s and %s", one, other), Run: swap.Run}
}

// ttlValue returns the value of a time-to-live key: the current time in nanoseconds since 1970.
func ttlValue() string { return strconv.FormatInt(time.Now().UnixNano(), 10) }
