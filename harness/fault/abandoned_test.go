package fault_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
)

// A failpoint that holds a call discards it when the client gives up. A failpoint that holds bytes delivers them late, as a network does.
func TestOnlyDelayedBytesApplyAnAbandonedWrite(t *testing.T) {
	for name, want := range map[string]string{"unary/Put": "before", "request/1/Put": "before", "client-read": "abandoned"} {
		t.Run(name, func(t *testing.T) {
			etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				client := etcd.Client()
				_, err := client.Put(t.Context(), "/key", "before")
				require.NoError(t, err)

				heal := etcd.Inject(fault.Failpoint(etcd.Cluster(), "stormwatch/alpha/m1/"+name, `return("3s")`))
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				_, err = client.Put(ctx, "/key", "abandoned")
				require.Error(t, err)

				time.Sleep(5 * time.Second)
				heal()
				require.Equal(t, want, etcd.Get("/key"))
			}, etcdtest.Options{Members: 1})
		})
	}
}
