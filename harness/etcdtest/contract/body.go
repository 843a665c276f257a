package contract

import (
	"testing"
	"time"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/search"
)

// body returns the function that makes one run of promise p. If the component has not been surveyed yet, the function makes the survey
// instead, which is a run without faults that only learns how the component behaves.
func (s *suite) body(p rule) body {
	return func(t *testing.T, etcd *etcdtest.Cluster, controls search.Controls) {
		r := newRun(t, etcd, s.settings, controls)
		controls.OnLoop(func(err error) { r.violate(noFlood, checkError{err, chaos.PacedLoop}) })
		defer r.end(s.stopsCleanly())
		defer r.noteSettings()
		defer r.recoverPanic()
		if !r.profile.Surveyed {
			r.endSurveyAtFlood()
			found := s.kind(r).survey()
			found.Watches, found.Leases, _ = r.holdings(1)
			r.observer.NoteProfile(found)
			return
		}

		r.promise = p.name
		defer r.violateIfExited(s.trials[0].name)
		w := s.kind(r)
		r.every(r.pilePeriod()/pileSamples-time.Nanosecond, r.checkPiles)
		r.watchRate(func(err error) { r.violate(noFlood, err) })
		p.test(r, w)
		r.violate(noFlood, r.noFlood())
	}
}
