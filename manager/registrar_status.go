package manager

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
)

// registrationStatus combines the outcomes of a registrar's two goroutines, and keeps a lasting failure from being reported at each retry.
type registrationStatus struct {
	report func(error)

	// mu guards the fields below, and orders the calls of report.
	mu                sync.Mutex
	keysErr, leaseErr error
	// reported is the cause of the last error reported; empty for nil.
	reported string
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
