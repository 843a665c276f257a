package kube

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/record"
)

// ControlClient is the control client for a controller, and uses only the controller's API server. Its fields match their counterparts in
// package control.
type ControlClient struct {
	Server         *Server
	Cluster        string
	Every, Timeout time.Duration
	Epoch          func() int
	Number         int // the controller's number
	// WrittenKeys are the keys that others write in etcd: ConfigMaps, or none.
	WrittenKeys []string
	Recorder    *record.Recorder
}

// Run runs the control client until ctx ends. Its requests are sequential, like those of a leader election. The API server uses etcd's
// members in turn, so of parallel requests one would always succeed, and hide a hung member.
func (c *ControlClient) Run(ctx context.Context) {
	run.Poll(ctx, c.Every, func() {
		if c.Epoch() > 0 {
			c.check(ctx)
		}
	})
}

// check tries what a controller does: it renews a lease, and then reads from the server's cache, which feeds informers.
func (c *ControlClient) check(ctx context.Context) {
	sent := c.Recorder.Now()
	requestCtx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	report := func(lease bool, err error) {
		s := record.Sight{Cluster: c.Cluster, Member: "kube-apiserver", Sent: sent, Answered: -1, Lease: lease}
		if err == nil {
			s.Answered = c.Recorder.Now()
		}
		if ctx.Err() == nil {
			c.Recorder.Sight(s)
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
