package manager

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"time"
)

// registrationWarningInterval is the least time between two warnings about failed requests of one registrar.
const registrationWarningInterval = time.Minute

// registrationStatus combines the outcomes of a registrar's two goroutines, and keeps a lasting failure from being reported at each retry.
type registrationStatus struct {
	report func(error)

	// mu guards the fields below, and orders the calls of report.
	mu                sync.Mutex
	keysErr, leaseErr error
	// reported is the cause of the last error reported; empty for nil.
	reported string
	warnedAt time.Time
}

func (s *registrationStatus) setKeysErr(err error) { s.set(&s.keysErr, err) }

func (s *registrationStatus) setLeaseErr(err error) { s.set(&s.leaseErr, err) }

func (s *registrationStatus) set(field *error, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	*field = err

	combined := cmp.Or(s.keysErr, s.leaseErr)
	cause := ""
	if combined != nil {
		cause = fmt.Sprint(errors.Unwrap(combined)) // without the endpoint and the elapsed time
	}
	if cause != s.reported {
		s.reported = cause
		s.report(combined)
	}
}

// warningDue reports whether a failed request should be logged, and if so counts it as logged.
func (s *registrationStatus) warningDue() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.warnedAt) < registrationWarningInterval {
		return false
	}
	s.warnedAt = time.Now()
	return true
}
