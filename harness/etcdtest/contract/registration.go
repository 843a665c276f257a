package contract

import (
	"regexp"
	"slices"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
)

// TestRegistration tests a component that announces its process in etcd. It is registered while a key or a value has the whole of p.Addr.
func TestRegistration(t *testing.T, start func(p Process) (stop func() error, err error), options ...Options) {
	t.Helper()
	testRules(t, registrationRules(), func(_ *run, p Process) (c component, err error) {
		c.stop, err = start(p)
		return c, err
	}, options)
}

const registers = "registers"

func registrationRules() []rule {
	k := kind(func(r *run) workload { return &registration{run: r} })
	on := func(test func(*registration)) func(*run) { return func(r *run) { test(&registration{run: r}) } }
	return slices.Concat(
		[]rule{{
			name: registers, sentence: "it registers, and has no gaps while etcd works", test: on((*registration).testRegisters),
			causes: append([]cause{after().explains(checkNoGap)}, firstCauses...),
		}},
		k.conduct(),
		[]rule{
			{
				name: "expires", sentence: "it goes when its process dies", test: on((*registration).testExpires),
				causes: []cause{after(died).explains(checkGone)},
			},
			{name: "neighbours", sentence: "it leaves other instances alone", test: on((*registration).testNeighbours)},
			{name: "predecessor", sentence: "it outlives the lease of a dead predecessor", test: on((*registration).testPredecessor)},
			{
				name: lostLease, sentence: "it gets a new lease each time it loses one",
				fault: "expired", fix: "lease-not-replaced", causes: lostLeaseCauses, test: on((*registration).testLostLease),
			},
			{
				name: "long-outage", sentence: "it returns after an outage of ten minutes",
				fault: "outage", test: k.testLongOutage,
			},
			{
				name: "recovers", sentence: "it returns in time after any fault",
				runs: recoveryRuns, causes: recoversCauses, test: on((*registration).testRecovers),
			},
		},
		k.silentFaults("no-retry", otherHangs),
		[]rule{{
			name: "keys-deleted", sentence: "it returns if its key is deleted while its lease lives",
			fault: "keys-deleted", fix: "key-not-rewritten", test: on((*registration).testKeysDeleted),
		}},
	)
}

type registration struct {
	*run
	own *instance
}

var addrRE = regexp.MustCompile(`10\.0\.\d+\.\d+:\d+`)

// keyOf returns a key that has the address of an instance, or "".
func (r *registration) keyOf(i *instance) string {
	for key, value := range r.etcd.List("") {
		if slices.Contains(addrRE.FindAllString(key+" "+value, -1), i.addr) {
			return key
		}
	}
	return ""
}

func (r *registration) listed(i *instance) check {
	return func() error {
		if r.keyOf(i) == "" {
			return failure(checkWorks, "no key or value has %s, the address of client %d", i.addr, i.number)
		}
		return nil
	}
}

func (r *registration) begin() check {
	r.own = r.start(1)
	return r.listed(r.own)
}

func (r *registration) disturb() { r.try("expired", 0)() }

func (r *registration) probe() {
	defer r.monitor(r.Within, chaos.EveryFault, r.staysListed()).Stop()
	time.Sleep(2*r.TTL + 2*time.Second) // a lease without renewals has run out, even if an election has extended it
	r.expect(r.listed(r.own))
}

// staysListed is listed for a monitor. It reads etcd only if that has changed, since ten reads a second would triple the cost of a run.
func (r *registration) staysListed() check {
	listed := r.listed(r.own)
	changes := r.etcd.DirectClient().Watch(r.t.Context(), "", clientv3.WithPrefix())
	err := listed()
	return func() error {
		select {
		case <-changes:
			err = listed()
		default:
		}
		return err
	}
}

func (r *registration) expectGone() {
	r.require(r.wait(r.TTL+r.Within, chaos.EveryFault, func() error {
		if key := r.keyOf(r.own); key != "" {
			return failure(checkGone, "%q is still in etcd", key)
		}
		return nil
	}))
}

func (r *registration) testRegisters() {
	r.expect(r.begin())
	r.expectNoGap()
}

func (r *registration) expectNoGap() {
	defer r.monitor(0, nil, as(checkNoGap, r.staysListed())).Stop()
	time.Sleep(5 * r.TTL)
}

func (r *registration) testExpires() {
	r.steady(r)
	r.own.end(byKill)
	r.expectGone()
}

func (r *registration) testNeighbours() {
	neighbour := r.listed(r.start(2))
	r.assume(neighbour)
	if !r.waives(registers) { // or it may have gaps of its own
		r.monitor(0, nil, as(checkNoGap, neighbour))
	}
	r.expect(r.begin())
	r.own.end(byStop)
	time.Sleep(2 * r.TTL)
	r.expect(neighbour)
}

func (r *registration) testPredecessor() {
	r.steady(r)
	r.own.end(byKill)
	r.begin()
	r.probe()
}

func (r *registration) testLostLease() {
	r.steady(r)
	r.inject("expired", 0)()
	r.probe()
	for range 2 {
		r.disturb()
		r.probe()
	}

	r.expectNoGap()
	r.own.end(byKill)
	r.expectGone()
}

func (r *registration) testRecovers() {
	listed := r.begin()
	r.monitor(r.Within, chaos.EveryFault, r.ifFaulted(r.staysListed()))
	time.Sleep(r.TTL)
	r.disturbUnlessFaulted(r)
	time.Sleep(r.TTL)
	r.etcd.Settle()
	r.expect(r.ifFaulted(listed))
}

func (r *registration) testKeysDeleted() {
	r.steady(r)
	r.inject("keys-deleted", 0)()
	r.probe()
}
