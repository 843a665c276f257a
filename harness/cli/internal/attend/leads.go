package attend

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/internal/client/observe"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
)

// awaitLeader blocks until the --leads command of some program succeeds and the lock has a key in etcd. It returns an error if that does
// not happen in time. Without this test, a wrong command or prefix would look like a lock that nobody holds.
func (sess *Session) awaitLeader(ctx context.Context) error {
	if sess.Programs[0].Leads == "" {
		return nil
	}
	var failures []error
	var leads, broken bool
	waiting, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	_ = runstate.PollUntil(waiting, 100*time.Millisecond, func() bool {
		failures = nil
		for i, p := range sess.programs {
			ended, cannotRun, failure := p.LastLeads()
			if !ended {
				return false
			}
			if leads, broken = leads || failure == "", broken || cannotRun; failure != "" {
				failures = append(failures, fmt.Errorf("--leads of program %d: %s", i+1, failure))
			}
		}
		return broken || leads && sess.hasHolder()
	})
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case broken:
		return errors.Join(failures...)
	case !leads:
		return fmt.Errorf("no program has led within %v; give one --leads for each instance\n%w", startTimeout, errors.Join(failures...))
	case !sess.hasHolder():
		return fmt.Errorf("a program leads, but there is no key under %s: check the prefix of --owns", sess.Locks[0].Prefix)
	}
	return nil
}

func (sess *Session) hasHolder() bool {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	return sess.holder().Key != ""
}

// holder returns a claim for the oldest key under the lock's prefix, which is the key that holds the lock. The claim's Key is empty if
// there is no such key. The caller holds sess.mu.
func (sess *Session) holder() observe.Claim {
	lock := sess.Locks[0]
	claim, oldest := observe.Claim{Lock: lock.Subject}, int64(0)
	for key, e := range sess.state.keys {
		if strings.HasPrefix(key, lock.Prefix) && (claim.Key == "" || e.created < oldest) {
			claim.Key, claim.Lease, oldest = key, clientv3.LeaseID(e.lease), e.created
		}
	}
	return claim
}

// claimsFunc returns a function that reports which locks a program claims to hold. A --leads command does not reveal the program's key, so
// the function attributes to the program the key that held the lock when the claim began.
func (sess *Session) claimsFunc(index int) func(string) ([]observe.Claim, time.Duration) {
	p := sess.programs[index]
	if p.Exec.Leads == "" {
		return p.Claims
	}
	var choice keyChoice
	return func(cluster string) ([]observe.Claim, time.Duration) {
		claims, silent := p.Claims(cluster)
		if len(claims) == 0 {
			choice = keyChoice{}
			return nil, silent
		}
		alone := true
		for _, other := range sess.programs {
			if its, _ := other.Claims(cluster); other != p && len(its) > 0 {
				alone = false
			}
		}
		sess.mu.Lock()
		defer sess.mu.Unlock()
		if claim := choice.next(sess.holder(), alone); claim.Key != "" {
			claims[0] = claim
		}
		return claims, silent
	}
}

// keyChoice tracks which lock key is attributed to a program while its --leads command keeps succeeding.
type keyChoice struct {
	claim   observe.Claim
	samples int // consecutive samples in which another key held the lock and no other program claimed it
}

// next returns the key to attribute to the program. holder is the lock's current key, and alone is set if no other program claims the lock.
// A program can lose its key and acquire the lock again between two runs of its command. So if no other program claims a new key within a
// few samples, next attributes that key to this program.
func (k *keyChoice) next(holder observe.Claim, alone bool) observe.Claim {
	const patience = 3 // samples to wait, since another program's --leads needs time to report the new key
	if k.samples++; holder.Key == "" || holder == k.claim || !alone {
		k.samples = 0
	}
	if k.claim.Key == "" && alone || k.samples > patience {
		k.claim = holder
	}
	return k.claim
}
