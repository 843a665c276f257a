package apiserver

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/recorder"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
)

// ControlClient is the harness's own client of a controller's API server. It shows when a correct controller could have reached etcd. Its
// fields have the same meaning as in observe.ControlClient.
type ControlClient struct {
	Server         *Server
	Cluster        string
	Every, Timeout time.Duration
	Epoch          func() int
	Number         int // the controller's number
	// WrittenKeys are the etcd keys of the ConfigMaps that the workload writes. There may be none.
	WrittenKeys []string
	Recorder    *recorder.Recorder
}

// Run runs the control client until ctx ends. It sends one request at a time, as a leader election does. The API server balances requests
// across etcd's members, so with parallel requests one would always succeed, and hide a hung member.
func (c *ControlClient) Run(ctx context.Context) {
	runstate.Poll(ctx, c.Every, func() {
		if c.Epoch() > 0 {
			c.check(ctx)
		}
	})
}

// check makes the requests that a controller depends on, and records their results. It renews a Lease, and then reads from the server's
// watch cache, which feeds informers.
func (c *ControlClient) check(ctx context.Context) {
	sent := c.Recorder.Now()
	requestCtx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	report := func(lease bool, err error) {
		s := disruption.ControlRead{Cluster: c.Cluster, Member: "kube-apiserver", Sent: sent, Answered: -1, Lease: lease}
		if err == nil {
			s.Answered = c.Recorder.Now()
		}
		if ctx.Err() == nil {
			c.Recorder.ControlRead(s)
		}
	}
	err := c.renew(requestCtx)
	report(true, err)
	if len(c.WrittenKeys) > 0 && err == nil {
		err = c.read(requestCtx, ConfigMapPath(c.WrittenKeys[0]))
	}
	report(false, err)
}

// renew writes the control client's own Lease object.
func (c *ControlClient) renew(ctx context.Context) error {
	const all = "/apis/coordination.k8s.io/v1/namespaces/default/leases/"
	name := fmt.Sprintf("stormwatch-%d", c.Number)
	return c.Server.do(ctx, http.MethodPatch, all+name+"?fieldManager=stormwatch", fmt.Sprintf(
		`{"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"name":%q},`+
			`"spec":{"holderIdentity":"stormwatch","renewTime":%q}}`,
		name, time.Now().UTC().Format("2006-01-02T15:04:05.000000Z")), nil)
}

// read reads an object from etcd, and blocks until the server's cache has caught up with it.
func (c *ControlClient) read(ctx context.Context, path string) error {
	var object struct {
		Metadata struct{ ResourceVersion string }
	}
	if err := c.Server.do(ctx, http.MethodGet, path, "", &object); err != nil {
		return err
	}
	for {
		err := c.Server.do(ctx, http.MethodGet, path+"?resourceVersion="+object.Metadata.ResourceVersion, "", nil)
		if r, late := err.(statusError); !late || r.status != http.StatusGatewayTimeout {
			return err
		}
	}
}
