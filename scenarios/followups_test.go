package scenarios_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// enrollee is a client that keeps a key under a session, and registers again whenever the session ends.
type enrollee struct {
	backoff     time.Duration // the pause before each new attempt to register
	watchesKey  bool          // The client notices the loss of its key at once.
	retriesOnce bool          // Bug: the client gives up if one attempt to register again fails.
	keepsLease  bool          // Bug: the client repeats a failed put with the same lease.
	leaksWatch  bool          // Bug: the client leaks a watch with each lease.
	enrollsOnce bool          // Bug: the client never registers a second time.
}

func (e enrollee) candidate() harness.Candidate {
	return harness.NewClient("enrollee", e.run, harness.Keys(nil))
}

func (e enrollee) run(ctx context.Context, client *clientv3.Client) error {
	if e.leaksWatch {
		client.Watch(ctx, "/me")
	}

	wasRegistered := false
	for ; ctx.Err() == nil; pause(ctx, e.backoff) {
		if e.register(ctx, client) == nil {
			wasRegistered = true
			if e.leaksWatch {
				client.Watch(ctx, "/me")
			}
			if e.enrollsOnce {
				<-ctx.Done()
			}
		} else if wasRegistered && e.retriesOnce {
			<-ctx.Done()
		}
	}
	return nil
}

// register puts the client's key under a new session, and blocks until the registration is lost.
func (e enrollee) register(ctx context.Context, client *clientv3.Client) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	session, err := concurrency.NewSession(client, concurrency.WithTTL(10), concurrency.WithContext(ctx))
	if err != nil {
		return err
	}
	defer session.Orphan()

	put, err := client.Put(ctx, "/me", "", clientv3.WithLease(session.Lease()))
	for err != nil {
		if !e.keepsLease || ctx.Err() != nil {
			return err
		}
		pause(ctx, time.Second)
		put, err = client.Put(ctx, "/me", "", clientv3.WithLease(session.Lease()))
	}

	var changes clientv3.WatchChan
	if e.watchesKey {
		changes = client.Watch(ctx, "/me", clientv3.WithRev(put.Header.Revision+1))
	}
	select {
	case <-changes:
	case <-session.Done():
	}
	return nil
}

// heartbeats returns a client that writes a key every 2 s, and renews or replaces its lease before each write. The client does not retry a
// failed write. If fatal is true, the client exits when the lease is lost between the renewal and the write.
func heartbeats(fatal bool) harness.Candidate {
	return harness.NewClient("heartbeats", func(ctx context.Context, client *clientv3.Client) error {
		var lease clientv3.LeaseID
		for ; ctx.Err() == nil; pause(ctx, 2*time.Second) {
			if _, err := client.KeepAliveOnce(ctx, lease); err != nil {
				granted, err := client.Grant(ctx, 10)
				if err != nil {
					continue
				}
				lease = granted.ID
			}

			// This write is the same kind of request as the next one, but uses no lease.
			_, _ = client.Txn(ctx).Then(clientv3.OpPut("/seen", "")).Commit()
			_, err := client.Txn(ctx).Then(clientv3.OpPut("/seen", ""), clientv3.OpPut("/me", "", clientv3.WithLease(lease))).Commit()
			if fatal && errors.Is(err, rpctypes.ErrLeaseNotFound) {
				return err
			}
		}
		return nil
	}, harness.Keys(nil))
}

// reloadsOnce is client code with a bug: it retries a failed read at its start, but gives up if a read fails after its watch has ended.
func reloadsOnce(ctx context.Context, client *clientv3.Client) error {
	for (shop{}).follow(ctx, client) == "read" && ctx.Err() == nil {
		pause(ctx, time.Second)
	}
	for (shop{}).follow(ctx, client) == "watch" {
		pause(ctx, time.Second)
	}

	<-ctx.Done()
	return nil
}

// followUps returns the schedules of the follow-up trials that had the given outcome. A follow-up trial injects a second fault during the
// recovery from a first one, or revokes a lease just before a write.
func followUps(r *harness.Result, outcome record.Outcome) (schedules []string) {
	for _, trial := range r.Trials {
		isFollowUp := strings.Contains(trial.Schedule, "); ") || strings.Contains(trial.Schedule, "LoseLeaseBeforeWrite")
		if isFollowUp && trial.Outcome == outcome {
			schedules = append(schedules, trial.Schedule)
		}
	}
	return schedules
}

func TestCorrectClientsPassFollowUps(t *testing.T) {
	testutil.Long(t)
	testutil.Parallel(t)

	ofRegistration := []string{
		"trial running; LoseLease(alpha); RefuseRequest(alpha, 1, LeaseGrant)",
		"trial running; LoseLease(alpha); RefuseRequest(alpha, 1, Put:/me)",
		"trial running; LoseLease(alpha); LoseLeaseBeforeWrite(alpha, 1, Put:/me)",
		"trial startup; LoseLeaseBeforeWrite(alpha, 1, Put:/me)",
	}
	for name, c := range map[string]struct {
		client harness.Candidate
		want   []string
	}{
		"passes with a backoff of 50 s although two such pauses exceed the limit": {
			enrollee{backoff: 50 * time.Second}.candidate(), ofRegistration,
		},
		"passes if the client watches its key and registers again at once": {enrollee{watchesKey: true}.candidate(), ofRegistration},
		"passes if the client leaves a failed write to its next heartbeat": {
			heartbeats(false), []string{"trial running; LoseLeaseBeforeWrite(alpha, 1, TxnPut:/seen)"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			if testutil.Delegated(t) {
				return
			}
			r := execute(t, scenarioByName(t, "request-faults"), c.client)
			require.Equal(t, record.Passed, r.Outcome, r)
			require.Subset(t, followUps(r, record.Passed), c.want)
			require.Empty(t, followUps(r, record.Skipped), r)
		})
	}
}

func TestFollowUpsFindTheirBugs(t *testing.T) {
	testutil.Long(t)
	testutil.Parallel(t)

	for name, c := range map[string]struct {
		bug                harness.Candidate
		diagnosis, symptom string
	}{
		"reports error-not-retried if the client tries only once to register again": {
			enrollee{retriesOnce: true}.candidate(), "error-not-retried",
			"After etcd revoked its leases and then refused one LeaseGrant, it had no key /me under a lease",
		},
		"reports error-not-retried if the client tries only once to read again": {
			harness.NewClient("reloads-once", reloadsOnce, shop{}.candidate().Workloads[0]), "error-not-retried",
			"After etcd ended its watch of /shop/* and then let one Range of /shop/* time out, it had no watch",
		},
		"reports lease-not-replaced if the client repeats a put with a revoked lease": {
			enrollee{keepsLease: true}.candidate(), "lease-not-replaced", "After etcd revoked the lease just before one Put of /me",
		},
		"fails without a diagnosis if the client exits when a write finds its lease revoked": {
			heartbeats(true), "", "After etcd revoked the lease just before one TxnPut of /seen",
		},
	} {
		t.Run(name, func(t *testing.T) {
			if testutil.Delegated(t) {
				return
			}
			c.bug.Within.Any = 10 * time.Second
			r := execute(t, scenarioByName(t, "request-faults"), c.bug)
			require.Equal(t, record.Failed, r.Outcome, r)
			require.Len(t, r.Failed(), 1, "one bug is one problem: %s", r)

			for _, v := range []record.Verdict{r.Failed()[0], runTrial(t, r.Failed()[0].Trial, c.bug).Failed()[0]} {
				require.Contains(t, v.Symptom, c.symptom)
				require.Equal(t, c.diagnosis, v.Diagnosis, r)
			}
		})
	}
}

func TestTrialNeedsBothFaultsToHit(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	for faults, cause := range map[string]string{
		"LoseLease(alpha); RefuseRequest(alpha, 1, Delete)":          "client 1 made no Delete",
		"EndWatch(alpha, 1, Watch); RefuseRequest(alpha, 1, TxnPut)": "client 1 had no Watch",
	} {
		r := runTrial(t, "trial running; "+faults, heartbeats(false))
		require.Equal(t, record.Skipped, r.Outcome, r)
		require.Contains(t, r.Cause, cause)
	}
}

func TestPromiseForLostLeaseCoversFollowUps(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	c := enrollee{backoff: 20 * time.Second}.candidate()
	c.Within.Any = 5 * time.Second
	c.Within.Of = map[string]time.Duration{"LoseLease": 30 * time.Second}
	for _, trial := range []string{
		"trial running; LoseLease(alpha); RefuseRequest(alpha, 1, LeaseGrant)",
		"trial startup; LoseLeaseBeforeWrite(alpha, 1, Put)",
	} {
		r := runTrial(t, trial, c)
		require.Equal(t, record.Passed, r.Outcome, r)
	}
}

func TestLeakDoesNotHideFollowUps(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	c := enrollee{leaksWatch: true, retriesOnce: true}.candidate()
	c.Within.Any = 10 * time.Second
	r := execute(t, scenarioByName(t, "request-faults"), c)

	var diagnoses []string
	for _, v := range r.Failed() {
		diagnoses = append(diagnoses, v.Diagnosis)
	}
	require.Subset(t, diagnoses, []string{"leak-after-error", "error-not-retried"}, r)

	const refusedGrant = "cluster alpha 3; trial running; LoseLease(alpha); RefuseRequest(alpha, 1, LeaseGrant)"
	require.Contains(t, followUps(r, record.Failed), refusedGrant)
}

func TestFollowUpsWithoutRecoveryAreNotTested(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	c := enrollee{enrollsOnce: true}.candidate()
	c.Within.Any = 10 * time.Second
	r := execute(t, scenarioByName(t, "request-faults"), c)
	require.Empty(t, followUps(r, record.Failed))

	const want = "not tested: a second fault during the recovery from LoseLease(alpha),"
	require.True(t, slices.ContainsFunc(r.Verdicts, func(v record.Verdict) bool { return strings.HasPrefix(v.Evidence, want) }), r)
}
