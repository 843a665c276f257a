package check

import (
	"testing"

	"github.com/stormwatch/stormwatch/harness/record"
)

func contested(r *record.Record) { r.LockPrefixes = []string{"/locks/l/"} }

func TestOneOwnerWaitsForASuccessor(t *testing.T) {
	active := all(contested, blackhole("alpha", 10, never))
	lost, job := owns("alpha", 1, 1, 16), all(contested, owns("alpha", 1, 7, 8))
	owner := inStage(StageOwner, holding)
	checkNeeds(t, OneOwner{}, map[string]needCase{
		"does not wait while the lock has an owner": {history: ongoing(17, active, owns("alpha", 1, 1, never)), wait: holding},
		"waits for a new owner after the lock has lost its owner": {
			history: ongoing(17, active, lost), wait: holding, what: "new owner", until: 36.7,
		},
		"stops waiting once another manager has claimed the lock": {
			history: ongoing(19, active, lost, manager2(owns("alpha", 2, 18, never))), wait: holding,
		},
		"caps the wait if owners keep coming and going": {
			history: ongoing(51, active, lost, owns("alpha", 2, 18, 50)), wait: holding, what: "new owner", until: 52.3,
		},
		"waits at the end until a lock that is taken for each job is taken once more": {
			history: ongoing(21, job), wait: ending, what: "new owner", until: 40.7,
		},
		"stops waiting once a lock that is taken for each job was taken and released again": {
			history: ongoing(23, job, owns("alpha", 2, 21, 22)), wait: ending,
		},
		"waits for the first owner of a lock that was never claimed": {
			history: ongoing(11, active), wait: owner, what: "an owner", until: 30.5,
		},
		"includes the time to recover when it waits for an owner of a lock that was claimed before": {
			history: ongoing(17, active, lost), wait: owner, what: "an owner", until: 34.7,
		},
	})
}

func TestOneOwnerWaitsForATakeover(t *testing.T) {
	active, takeover := all(contested, blackhole("alpha", 10, never)), inStage(StageTakeover, holding)
	takeover.Manager = 1
	claims := func(formerUntil, otherFrom float64, more ...event) *record.Record {
		return ongoing(40, active, owns("alpha", 1, 0, formerUntil), manager2(owns("alpha", 2, otherFrom, 30), all(more...)))
	}
	const untested = "no standby had taken over from instance 1 by 40"
	checkNeeds(t, OneOwner{}, map[string]needCase{
		"waits for a standby while the first manager still owns the lock": {
			history: ongoing(12, active, owns("alpha", 1, 0, never)), wait: takeover, what: "standby", until: 34.7,
		},
		"stops waiting once the second manager has taken over":                          {history: claims(20, 22), wait: takeover},
		"counts a takeover if the first manager had released the lock before the fault": {history: claims(8, 12), wait: takeover},
		"counts a takeover if the claims overlap because the managers take short turns": {history: claims(11, 1), wait: takeover},
		"reports not tested if the second manager claims only another lock": {
			history: claims(20, 12, otherLock), wait: takeover, untested: untested,
		},
		"reports not tested if the lock changed hands before the fault": {history: claims(5, 6), wait: takeover, untested: untested},
	})
}

func TestOneOwnerWaitsForWork(t *testing.T) {
	leader := all(asProgram, withLock, blackhole("alpha", 10, never), queued(1, 1, 1, never), ownsPrefix(1, never))
	handover := func(work ...float64) event {
		return all(asProgram, withLock, queued(1, 1, 1, 20), ownsPrefix(1, 20), prints(2), queued(2, 2, 5, never),
			manager2(ownsPrefix(20, never), prints(work...)))
	}
	takeover := inStage(StageTakeover, ending)
	checkNeeds(t, OneOwner{}, map[string]needCase{
		"waits until the failover bound because the leader may still step down": {
			history: ongoing(13, leader, prints(2)), wait: holding, what: "time to recover", until: 14,
		},
		"stops waiting if the leader still holds the lock after the failover bound": {
			history: ongoing(15, leader, prints(2)), wait: holding,
		},
		"waits for the --leads command if its last result predates the fault": {
			history: ongoing(15, leader, leadsSucceeds(9, 9)), wait: holding, what: "--leads", until: 18,
		},
		"stops waiting once the --leads command has answered after the failover bound": {
			history: ongoing(15, leader, leadsSucceeds(14, 14.2)), wait: holding,
		},
		"waits for the new holder to do some work": {history: ongoing(25, handover()), wait: takeover, what: "to work", until: 40.5},
		"reports not tested if the new holder does no work by the deadline": {
			history: ongoing(41, handover()), wait: takeover, untested: `changed hands at 20\.000s`,
		},
		"keeps waiting for a moment after the new holder's first work": {
			history: ongoing(20.5, handover(20.1)), wait: takeover, what: "to work", until: 40.5,
		},
		"stops waiting once the new holder has worked": {history: ongoing(21, handover(20.1)), wait: takeover},
		"stops waiting after work since the first takeover if the lock changes hands quickly": {
			history: ongoing(21.1, withLock, queued(1, 1, 1, 20), queued(2, 2, 5, 21), queued(1, 3, 20.5, never), prints(2, 21.05)),
			wait:    takeover,
		},
	})
}

func TestOneOwnerWaitsForReplicas(t *testing.T) {
	healed := Wait{Stage: StageEnd, From: at(24)}
	late := all(killedAt20, leads(1, 22), writesAt(5, 30))
	checkNeeds(t, OneOwner{}, map[string]needCase{
		"waits for the replicas to settle after a fault": {history: ongoing(25, killedAt20), wait: healed, what: "settle", until: 30.2},
		"waits longer for the replicas to settle after a new leader takes over": {
			history: ongoing(29, killedAt20, manager2(leads(28, 43))), wait: healed, what: "settle", until: 34.2,
		},
		"stops waiting once the replicas have settled": {history: ongoing(35, killedAt20, manager2(leads(28, 43))), wait: healed},
		"waits after a write without the lease while another replica may yet compete for that lease": {
			history: ongoing(35, late, manager2()), wait: healed, what: "without the lease", until: 75.2,
		},
	})
}
