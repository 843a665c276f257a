package diagnosis

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/judge/check"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// The manager's watch is on m1. That member hangs, unless a row replaces the faults.
func TestRemediesSuitTheClientAndTheFault(t *testing.T) {
	on := func(member string, effect record.Effect) record.Fault {
		return record.Fault{On: []string{member}, Scope: record.ScopeOf("alpha", effect, member), From: time.Second, To: -1}
	}
	faults := func(list ...record.Fault) func(*record.Record) {
		return func(r *record.Record) { r.Faults = list }
	}
	hung := on("m1", record.Crippled)
	urgent := hung
	urgent.Bound = record.FailoverBound{Name: record.UserLimit, Recovery: 2 * time.Second}

	for _, c := range []struct {
		name   string
		change func(*record.Record)
		want   []string
	}{
		{"suggests HAProxy for a client in the test's process", faults(hung), []string{HAProxy}},
		{"suggests HAProxy for a separate program", func(r *record.Record) { r.Outlives = true }, []string{HAProxy}},
		{"suggests nothing for a Kubernetes controller", func(r *record.Record) { r.Kubernetes.IsReplica = true }, nil},
		{"suggests nothing if the user limit is too short for HAProxy", faults(urgent), nil},
		{
			"suggests nothing if the watched member only withholds events while another hangs",
			faults(on("m1", record.Withheld), on("m2", record.Crippled)), nil,
		},
		{"suggests nothing if the cluster has lost its majority", faults(hung, on("m2", record.Crippled)), nil},
		{
			"suggests nothing if the other members are faulty too",
			faults(hung, on("m2", record.Unreachable), on("m3", record.Withheld)), nil,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			cluster := record.Cluster{Name: "alpha", Members: []string{"m1", "m2", "m3"}}
			r := &record.Record{
				Run:         &record.Run{Clusters: []record.Cluster{cluster}, Faults: []record.Fault{hung}, End: time.Minute},
				Watches:     []record.Watch{{Cluster: "alpha", Member: "m1", Closed: -1}},
				Connections: []delivery.Connection{{Cluster: "alpha", Member: "m1"}, {Cluster: "alpha", Member: "m2"}},
			}
			for _, member := range cluster.Members {
				r.Beliefs = append(r.Beliefs, record.Belief{Cluster: "alpha", Member: member})
			}
			c.change(r)

			stale := record.Verdict{Check: check.Freshness{}.Name(), Rule: rule.StaleView, Cluster: "alpha", At: 20 * time.Second}
			require.Equal(t, c.want, newFailure(r, stale).remedies())
		})
	}
}
