package manager

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
)

// registrationStatus combines the errors of writing the keys and of renewing the lease into View.RegistrationErr. A lasting failure is
// reported once, not at each retry.
type registrationStatus struct {
	report func(error)

	// mu guards the fields below, and orders the calls of report.
	mu                sync.Mutex
	keysErr, leaseErr error
	// reported is the text of the last reported error's cause. It is empty if the last report was nil.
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
		// Unwrap drops the endpoint and the elapsed time, which differ with each retry.
		cause = fmt.Sprint(errors.Unwrap(combined))
	}
	if cause != s.reported {
		s.reported = cause
		s.report(combined)
	}
}
