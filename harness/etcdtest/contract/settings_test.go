package contract_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/etcdtest/contract"
)

func TestPromiseThatNeedsOurSettingsIsNotTested(t *testing.T) {
	const advice = "contract: not tested: .*Client: harness.RecommendedSettings"
	handed := flawless.cache
	// This cache replaces the client that it is handed with one that has its own keepalive.
	own := func(p contract.Process) (values func() []string, stop func() error, err error) {
		config := clientv3.Config{Endpoints: p.Endpoints}
		harness.RecommendedSettings(&config)
		if p.Client, err = clientv3.New(config); err != nil {
			return nil, nil, err
		}
		return handed(p)
	}
	// This cache builds its client from the configuration that it is handed, and so has our keepalive, but not our dial options.
	ownOptions := func(p contract.Process) (values func() []string, stop func() error, err error) {
		p.Config.DialOptions = nil
		if p.Client, err = clientv3.New(p.Config); err != nil {
			return nil, nil, err
		}
		return handed(p)
	}
	// Without a keepalive, this cache stops virtual time, so that the repetition has no verdict.
	stalling := func(p contract.Process) (values func() []string, stop func() error, err error) {
		if p.Config.DialKeepAliveTime == 0 {
			var mu sync.Mutex
			for range 2 {
				go func() {
					mu.Lock()
					defer mu.Unlock()
					time.Sleep(time.Second)
				}()
			}
		}
		return handed(p)
	}

	for name, c := range map[string]struct {
		start   func(contract.Process) (func() []string, func() error, error)
		options contract.Options
		// status is that of half-open, and failure is a pattern for the reason why the test fails, or "" if it passes.
		status, failure string
	}{
		"implicit":      {handed, contract.Options{}, "not tested", advice},
		"isolated":      {handed, contract.Options{Chaos: etcdtest.Options{Isolate: true}}, "not tested", advice},
		"known":         {handed, contract.Options{Known: "half-open"}, "not tested", advice},
		"chosen":        {handed, contract.Options{Client: harness.RecommendedSettings}, "kept", ""},
		"defaults":      {handed, contract.Options{Client: func(*clientv3.Config) {}}, "broken", "broken promise"},
		"unwritten":     {handed, contract.Options{Client: harness.UnwrittenSettings}, "broken", "write the function Client"},
		"own-options":   {ownOptions, contract.Options{}, "not tested", advice},
		"no-verdict":    {stalling, contract.Options{}, "not tested", advice},
		"own":           {own, contract.Options{}, "kept", ""},
		"own-unwritten": {own, contract.Options{Client: harness.UnwrittenSettings}, "kept", ""},
	} {
		t.Run(name, func(t *testing.T) {
			r := inChild(t, func(t *testing.T) { contract.TestCache(t, entry, c.start, c.options) }, "half-open")
			require.Contains(t, r.promises(c.status), "half-open", r)
			if c.failure == "" {
				require.NotContains(t, r, "FAIL")
				return
			}
			require.Contains(t, r, "FAIL")
			require.Regexp(t, c.failure, r)
		})
	}
}

// renewOnStream renews a lease until the stream breaks. It has no deadline, so only a keepalive lets it notice that it is cut off.
func renewOnStream(p contract.Process, lease clientv3.LeaseID) error {
	stream, err := pb.NewLeaseClient(p.Client.ActiveConnection()).LeaseKeepAlive(p.Context)
	if err != nil {
		return err
	}
	for {
		_ = stream.Send(&pb.LeaseKeepAliveRequest{ID: int64(lease)}) // Recv returns the error
		response, err := stream.Recv()
		if err != nil {
			return err
		}
		if response.TTL <= 0 {
			return errors.New("the lease has expired")
		}
		time.Sleep(time.Second)
	}
}

// leadWhileStreamLasts is an election whose leader steps down when renewOnStream returns.
func leadWhileStreamLasts(p contract.Process) (leads func() bool, stop func() error, err error) {
	session, err := concurrency.NewSession(p.Client, concurrency.WithTTL(int(p.TTL.Seconds())), concurrency.WithContext(p.Context))
	if err != nil {
		return nil, nil, err
	}
	session.Orphan()

	ctx, cancel := context.WithCancel(p.Context)
	go func() {
		err := renewOnStream(p, session.Lease())
		cancel()
		p.Fail(err)
	}()
	var hasWon atomic.Bool
	go func() {
		err := concurrency.NewElection(session, "/leader").Campaign(ctx, p.Addr)
		hasWon.Store(err == nil)
	}()
	return func() bool { return hasWon.Load() && ctx.Err() == nil }, nil, nil
}

func TestSteppingDownThroughOurKeepaliveIsNotTested(t *testing.T) {
	for status, settings := range map[string]func(*clientv3.Config){
		"not tested": nil,
		"kept":       harness.RecommendedSettings,
		"broken":     func(*clientv3.Config) {},
	} {
		t.Run(status, func(t *testing.T) {
			options := contract.Options{Client: settings, TTL: 30 * time.Second, Waive: "half-open"}
			r := inChild(t, func(t *testing.T) { contract.TestElection(t, leadWhileStreamLasts, options) }, "steps-down$")
			require.Contains(t, r.promises(status), "steps-down", r)
		})
	}
}
