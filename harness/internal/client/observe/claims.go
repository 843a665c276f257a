package observe

import (
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/internal/model/recorder"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Claim is a lock that a manager believes it owns, see harness.Claim.
type Claim struct {
	Lock  record.Subject
	Key   string
	Lease clientv3.LeaseID
	Until time.Time
}

// claimID identifies a claim. If a manager acquires the same lock again under another lease, that is a different claim.
type claimID struct {
	lock  record.Subject
	key   string
	lease clientv3.LeaseID
}

type openClaim struct {
	recorded *recorder.OpenOwnership
	lastSeen time.Duration
	until    time.Duration // when the claim expires; negative if it has no expiry
}

// PushClaims records claims that the manager pushed.
func (o *Observer) PushClaims(claims []Claim) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.recordClaims(claims, o.recorder.Now())
}

// pollClaims calls Claims once and records the result, unless the manager pushes its claims.
func (o *Observer) pollClaims() {
	if o.manager.Claims == nil || o.manager.PushClaims != nil {
		return
	}
	var claims []Claim
	var silent time.Duration
	if err := runstate.Catch(func() error { claims, silent = o.manager.Claims(o.cluster); return nil }); err != nil {
		o.recorder.Answer(record.Answer{Cluster: o.cluster, Rule: rule.CallPanicked, Problem: fmt.Sprintf("Claims %v", err)})
		return
	}
	now := o.recorder.Now() - silent
	o.mu.Lock()
	defer o.mu.Unlock()
	o.recordClaims(claims, now)
}

// recordClaims records how the claims at the time now differ from the previous ones. The caller holds o.mu.
//
// For a manager that is polled, a claim is recorded from the first poll that returns it to the last. The real claim may have lasted longer,
// but never shorter. So a clean handover between two managers never looks like an overlap.
func (o *Observer) recordClaims(claims []Claim, now time.Duration) {
	if o.stopped {
		return
	}
	seen := map[claimID]bool{}
	for _, c := range claims {
		id := claimID{c.Lock, c.Key, c.Lease}
		seen[id] = true
		until := time.Duration(-1)
		if !c.Until.IsZero() {
			until = now + time.Until(c.Until)
		}
		one := o.claims[id]
		if one != nil && one.until >= 0 && one.until < now {
			// The claim had expired, so this is a new one.
			one.recorded.End(one.until)
			one = nil
		}
		if one == nil {
			one = &openClaim{recorded: o.recorder.Owns(record.Ownership{
				Cluster: o.cluster, Lock: c.Lock, Key: c.Key, Lease: int64(c.Lease), Until: until,
			})}
			o.claims[id] = one
		}
		if one.until != until {
			one.recorded.Until(until)
		}
		one.lastSeen, one.until = now, until
	}
	for id, one := range o.claims {
		if !seen[id] {
			if o.manager.PushClaims != nil {
				one.lastSeen = now
			}
			one.recorded.End(one.lastSeen)
			delete(o.claims, id)
		}
	}
}
