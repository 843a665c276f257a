package attend

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
)

// writer writes the key of --write. It uses one member at a time. After an error it reconnects, possibly to another member, with the
// current credentials.
type writer struct {
	session *Session
	cluster.Template
	n       int // the number of write attempts so far
	client  *clientv3.Client
	foreign bool             // the key already existed without a lease, so the writer neither leases nor deletes it
	lease   clientv3.LeaseID // makes the key expire if the session cannot delete it
	refused bool             // the cluster is out of space, and that has been reported
}

// writeLeaseTTL is the TTL of the written key's lease in seconds, and so how long the key may outlive a killed session. The writer moves
// the key to a new lease after a third of the TTL, so it needs no keep-alives.
const writeLeaseTTL = 180

// write writes the key once a second, and deletes it at the end.
func (sess *Session) write(ctx context.Context) {
	w := &writer{session: sess, Template: cluster.Templates(sess.workload)[0]}
	runstate.Poll(ctx, time.Second, func() {
		w.n = int(sess.writes.Add(1))
		err := w.put(ctx)
		if errors.Is(err, rpctypes.ErrPermissionDenied) {
			sess.fail(fmt.Errorf("the user may not write %s", w.Key))
		}
		w.reportNoSpace(err)
		if err != nil {
			w.disconnect()
		}
	})
	if w.client != nil && !w.foreign {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), sess.Timing.RequestTimeout)
		_, _ = w.client.Delete(last, w.Key) // if this fails, the key expires with its lease
		cancel()
	}
	w.disconnect()
}

func (w *writer) put(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, w.session.Timing.RequestTimeout)
	defer cancel()
	if w.client == nil {
		if err := w.connect(ctx); err != nil {
			return err
		}
	}
	if !w.foreign && (w.lease == 0 || w.n%(writeLeaseTTL/3) == 0) {
		lease, err := w.client.Grant(ctx, writeLeaseTTL)
		if err != nil {
			return err
		}
		w.lease = lease.ID
	}
	_, err = w.client.Put(ctx, w.Key, w.value(), clientv3.WithLease(w.lease))
	return err
}

// value returns the value for the current write. Normally {n} is the number of the write. If a probe has to print the value, {n} is left to
// Template.Fill, whose counter wraps around.
func (w *writer) value() string {
	t := w.Template
	if !w.session.ProbeView {
		t.Value = strings.ReplaceAll(t.Value, "{n}", strconv.Itoa(w.n))
	}
	return t.Fill(w.n - 1)
}

// connect connects to a member, and finds out whether the key belongs to someone else. A key without a lease does, since an earlier session
// would have attached one.
func (w *writer) connect(ctx context.Context) (err error) {
	w.session.mu.Lock()
	config := w.session.members.config
	w.session.mu.Unlock()
	config.Endpoints = []string{config.Endpoints[w.n%len(config.Endpoints)]}
	// clientv3.New authenticates, which would hang without a timeout on a member that has stopped applying entries.
	config.DialTimeout = w.session.Timing.RequestTimeout
	if w.client, err = clientv3.New(config); err != nil {
		return err
	}
	found, err := w.client.Get(ctx, w.Key)
	w.foreign = err == nil && len(found.Kvs) > 0 && found.Kvs[0].Lease == 0
	return err
}

func (w *writer) disconnect() {
	if w.client != nil {
		_ = w.client.Close()
	}
	w.client, w.lease = nil, 0
}

// reportNoSpace reports when the cluster stops and resumes accepting writes.
func (w *writer) reportNoSpace(err error) {
	w.session.mu.Lock()
	defer w.session.mu.Unlock()
	switch full := errors.Is(rpctypes.Error(err), rpctypes.ErrNoSpace); {
	case full && !w.refused:
		w.session.report("the cluster is out of space and rejects writes, so a stuck view may go unnoticed")
		w.refused = true
	case err == nil && w.refused:
		w.session.report("the cluster accepts writes again")
		w.refused = false
	}
}
