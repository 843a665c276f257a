package diagnosis

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// This file has the notes that are added to a failure's symptom in addition to its diagnosis.

// neverConnected returns a note if the manager lacked data or keys because it had no contact with the cluster during the whole run.
// Otherwise it returns "".
func (f *failure) neverConnected() string {
	hadData := slices.ContainsFunc(f.Views, func(v record.View) bool { return v.Cluster == f.v.Cluster && len(v.Changes) > 0 })
	contacts := len(f.connections()) + len(f.watches()) + len(f.leases()) + len(f.log.Updates)
	hadContact := hadData || contacts > 0
	if hadContact || f.Kubernetes.IsReplica || !wasLate(f) {
		return ""
	}

	text := fmt.Sprintf("It has not connected to any member of %s.", f.v.Cluster)
	if !f.Outlives && len(f.log.Lives) == 0 && f.countSent(delivery.Dials, "", 0, f.End) == 0 {
		text += " If it has a dialer of its own, it must append Target.DialOptions after that."
	}
	return text
}

// adapterMistake describes a mistake in the adapter that connects a supervised Go manager to the harness, such as a wrong key or an
// undeclared poll interval. It returns "" if the record shows no such mistake.
func (f *failure) adapterMistake() string {
	if len(f.log.Lives) == 0 || !wasLate(f) {
		return ""
	}
	hasStarted := slices.ContainsFunc(f.log.Lives, func(l delivery.Life) bool { return l.Ready != delivery.Never })
	errors := filter(f.Errors, func(e record.ViewError) bool { return e.Cluster == f.v.Cluster })
	if !hasStarted && len(errors) > 0 {
		return fmt.Sprintf("Its start has never succeeded: %s.", format.Error(errors[len(errors)-1].Text))
	}
	if f.fromCheck(rule.OwnKeys) && !f.log.UsesLeasedKeys {
		return "It never put a key under a lease. NewRegistration requires that, and so does NewCache if Timing has a LeaseTTL."
	}

	missing, ok := f.missingUpdate()
	hasShownData := slices.ContainsFunc(f.Views, func(v record.View) bool { return v.Cluster == f.v.Cluster && len(v.Changes) > 0 })
	followed := f.log.Followed()
	switch {
	case !ok || len(followed) == 0:
		return ""
	case !delivery.Contains(followed, missing.Key):
		return fmt.Sprintf("It follows %s, but entry gives the key %s.", delivery.List(followed), format.Value(missing.Key))
	case !hasShownData && updateWasDelivered(f):
		return "Its values never contained an address. Each must have the whole host:port that entry was given."
	case f.log.Poll(missing.Key) > f.Timing.Poll && !hadWatch(f):
		return fmt.Sprintf("It polls every %s. If that is intended, declare it as Poll in its Timing.", rounded(f.log.Poll(missing.Key)))
	}
	return ""
}

// nameRefusedLogin adds to a verdict that etcd has refused the client's login, if the client has got no data since.
func (f *failure) nameRefusedLogin(v *record.Verdict) {
	wasRefused := func(mark string) bool {
		refusals := f.markTimes(mark, 0)
		return len(refusals) > 0 && !f.received(slices.Max(refusals))
	}

	switch {
	case !mayLackDataOrKey(f):
	case wasRefused(delivery.WrongPassword):
		addSentence(v, "etcd refused its login for a wrong user name or password.")
	case !wasRefused(delivery.NoLogin):
	case f.Outlives || f.countSent(delivery.Requests, "authenticate", 0, f.v.At) > 0:
		addSentence(v, "etcd refused its requests, which had no login.")
	default:
		addSentence(v, "etcd refused its requests, since it never logged in; if it takes no password, set NoPasswords in its Candidate.")
	}
}

// nameLimit adds advice to a verdict whose view recovered by itself, but too slowly: the user can accept that by setting a longer limit.
func (f *failure) nameLimit(v *record.Verdict) {
	faults := f.slowRecoveries()
	if len(faults) == 0 {
		return
	}

	sentence := fmt.Sprintf("It recovered by itself during %s; to accept that, set Within or --within.", strings.Join(faults, " and "))
	addSentence(v, sentence)
}

// slowRecoveries returns the names of the faults after which the view missed the default failover bound. It returns nil unless the view
// recovered from each of these faults while the fault was still active, and was too stale at no other time.
func (f *failure) slowRecoveries() (faults []string) {
	if !viewWasStale(f) {
		return nil
	}

	recoveries := f.AllRecoveries("")
	for _, stale := range f.v.Violations {
		i := slices.IndexFunc(recoveries, func(r disruption.Recovery) bool {
			return r.Cluster == stale.Cluster && r.From <= stale.From && stale.To < r.End()
		})
		if i < 0 {
			return nil
		}

		r := recoveries[i]
		missedDefault := r.Late && r.Bound != record.UserLimit
		recoveredAlone := !r.Healed && r.Lasting() >= 0 && f.hadFault(r)
		if !missedDefault || !recoveredAlone {
			return nil
		}
		if !slices.Contains(faults, r.Fault) {
			faults = append(faults, r.Fault)
		}
	}
	return faults
}

// hadFault reports whether the fault behind the recovery r was still active when the view became fresh again.
func (f *failure) hadFault(r disruption.Recovery) bool {
	return slices.ContainsFunc(f.FaultsOn(r.Cluster), func(fault record.Fault) bool {
		return fault.Name == r.Fault && fault.From <= r.From && fault.IsActive(r.From+r.Took)
	})
}

// addSentence appends a sentence to the first line of a verdict's symptom, because summaries show only that line. If the verdict has no
// diagnosis, the sentence is also added to the evidence, because a test then prints only the evidence.
func addSentence(v *record.Verdict, sentence string) {
	if v.Symptom != "" {
		first, rest, _ := strings.Cut(v.Symptom, "\n")
		v.Symptom = joinLines(first+" "+sentence, rest)
	}
	if v.Diagnosis == "" {
		v.Evidence = joinLines(v.Evidence, sentence)
	}
}
