package attend

import (
	"context"
	"errors"
	"fmt"
	"slices"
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
//
// The writer changes only a key that it has created, and recognizes that key by its lease and its value. This also works if the response to
// a write was lost. A put by another client changes the lease, or with ignore_lease only the value. The key then belongs to that client.
type writer struct {
	session *Session
	cluster.Template
	n           int // the number of write attempts so far
	connections int // the number of connection attempts so far
	client      *clientv3.Client
	leases      []clientv3.LeaseID // all leases that the writer was granted; it writes with the last one
	hasFailed   bool               // the previous write has failed, so the last lease may have expired
	refused     bool               // the cluster is out of space, and that has been reported
}

// writeLeaseTTL is the TTL of the written key's lease in seconds, and so how long the key may outlive a killed session. The writer moves
// the key to a new lease after a third of the TTL, so it needs no keep-alives.
const writeLeaseTTL = 180

// ErrKeyExists means that the session has not started, because the key of Options.Write exists.
var ErrKeyExists = errors.New("the key exists, and attend changes only a key that it has created")

var (
	errForeignKey = errors.New("the key belongs to another client")
	errKeyChanged = errors.New("the key has changed since it was read")
)

// startWriter starts to write the key in the background, until work ends. It returns ErrKeyExists if the key exists.
func (sess *Session) startWriter(ctx, work context.Context) error {
	w := &writer{session: sess, Template: cluster.Templates(sess.workload)[0]}
	err := w.tryMembers(ctx, func(ctx context.Context) error {
		_, err := w.modRevision(ctx)
		return err
	})
	// Any other error can be ignored, because each write checks the key again.
	if errors.Is(err, errForeignKey) {
		return fmt.Errorf("--write %q: %w: name a new key under the watched prefix. "+
			"The key of a killed attend expires within three minutes", w.Key, ErrKeyExists)
	}
	sess.tasks.Go(func() { w.run(work) })
	return nil
}

// run writes the key once a second, and deletes it at the end. It ends the session if another client writes the key.
func (w *writer) run(ctx context.Context) {
	defer w.disconnect()
	_ = runstate.PollUntil(ctx, time.Second, func() bool {
		w.n = int(w.session.writes.Add(1))
		err := w.try(ctx, w.put)
		w.hasFailed = err != nil
		w.reportNoSpace(err)
		switch {
		case errors.Is(err, errForeignKey):
			w.session.fail(fmt.Errorf("--write: another client has written the key %q, so attend leaves it alone: name a new key under "+
				"the watched prefix", w.Key))
			return true
		case errors.Is(err, rpctypes.ErrPermissionDenied):
			w.session.fail(fmt.Errorf("the user may not read and write %s", w.Key))
		}
		return false
	})
	if len(w.leases) > 0 {
		_ = w.tryMembers(context.WithoutCancel(ctx), w.remove) // if this fails, the key expires with its lease
	}
}

func (w *writer) put(ctx context.Context) error {
	revision, err := w.modRevision(ctx)
	if err != nil {
		return err
	}
	needsLease := len(w.leases) == 0 || w.hasFailed || w.n%(writeLeaseTTL/3) == 0
	if needsLease {
		lease, err := w.client.Grant(ctx, writeLeaseTTL)
		if err != nil {
			return err
		}
		w.leases = append(w.leases, lease.ID)
	}
	return w.commit(ctx, revision, clientv3.OpPut(w.Key, w.value(w.n), clientv3.WithLease(w.lastLease())))
}

// remove deletes the key, unless it belongs to another client.
func (w *writer) remove(ctx context.Context) error {
	revision, err := w.modRevision(ctx)
	if err != nil {
		return err
	}
	err = w.commit(ctx, revision, clientv3.OpDelete(w.Key))
	if errors.Is(err, errKeyChanged) {
		return w.remove(ctx)
	}
	if err != nil {
		return err
	}
	// A write may still be on its way. Without its lease, it cannot create the key again. The lease is revoked last, because that would
	// also delete a value that another client has put with ignore_lease.
	_, err = w.client.Revoke(ctx, w.lastLease())
	if errors.Is(err, rpctypes.ErrLeaseNotFound) {
		return nil
	}
	return err
}

func (w *writer) lastLease() clientv3.LeaseID { return w.leases[len(w.leases)-1] }

// modRevision returns the revision of the key's last change, or zero if the key does not exist. It returns errForeignKey if the key has
// none of the writer's leases, or none of its values.
func (w *writer) modRevision(ctx context.Context) (int64, error) {
	found, err := w.client.Get(ctx, w.Key)
	if err != nil || len(found.Kvs) == 0 {
		return 0, err
	}
	kv := found.Kvs[0]
	isOwn := slices.Contains(w.leases, clientv3.LeaseID(kv.Lease)) && w.isOwnValue(string(kv.Value))
	if !isOwn {
		return 0, errForeignKey
	}
	return kv.ModRevision, nil
}

// isOwnValue reports whether one of the writer's attempts had this value. That is usually the latest attempt, but a restore from a backup
// can bring back any earlier value.
func (w *writer) isOwnValue(value string) bool {
	for n := w.n; n > 0; n-- {
		if w.value(n) == value {
			return true
		}
	}
	return false
}

// commit applies op if the key still has the revision that modRevision returned. op must be a put or a deletion, because etcd 3.5.4 can
// panic if a read-only transaction is cancelled.
func (w *writer) commit(ctx context.Context, revision int64, op clientv3.Op) error {
	isUnchanged := clientv3.Compare(clientv3.ModRevision(w.Key), "=", revision)
	response, err := w.client.Txn(ctx).If(isUnchanged).Then(op).Commit()
	if err == nil && !response.Succeeded {
		return errKeyChanged
	}
	return err
}

// value returns the value of write number n, counting from 1. Normally {n} is that number. If a probe has to print the value, {n} is left
// to Template.Fill, whose counter wraps around.
func (w *writer) value(n int) string {
	t := w.Template
	if !w.session.ProbeView {
		t.Value = strings.ReplaceAll(t.Value, "{n}", strconv.Itoa(n))
	}
	return t.Fill(n - 1)
}

// tryMembers calls try until f succeeds or finds another client's key, and at most once for each endpoint.
func (w *writer) tryMembers(ctx context.Context, f func(context.Context) error) (err error) {
	for range w.config().Endpoints {
		err = w.try(ctx, f)
		if err == nil || errors.Is(err, errForeignKey) {
			break
		}
	}
	return err
}

// try calls f with a connection and a timeout. After an error it disconnects, so that the next call uses the next member.
func (w *writer) try(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, w.session.Timing.RequestTimeout)
	defer cancel()
	if w.client == nil {
		if err := w.connect(); err != nil {
			return err
		}
	}
	err := f(ctx)
	if err != nil {
		w.disconnect()
	}
	return err
}

func (w *writer) config() clientv3.Config {
	w.session.mu.Lock()
	defer w.session.mu.Unlock()
	return w.session.members.config
}

func (w *writer) connect() (err error) {
	w.connections++
	config := w.config()
	config.Endpoints = []string{config.Endpoints[w.connections%len(config.Endpoints)]}
	// clientv3.New authenticates, which would hang without a timeout on a member that has stopped applying entries.
	config.DialTimeout = w.session.Timing.RequestTimeout
	w.client, err = clientv3.New(config)
	return err
}

func (w *writer) disconnect() {
	if w.client != nil {
		_ = w.client.Close()
	}
	w.client = nil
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
