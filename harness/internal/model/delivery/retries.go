package delivery

import (
	"slices"
	"time"
)

// clientv3 makes up to 100 attempts within one call, and the harness sees each attempt as a request. All attempts of a call share one
// response object, whereas each call of the manager's own code gets a new one. This file uses that difference to recognize the retries.

// maxFailedCalls is how many failed attempts a log remembers. If more attempts fail during one of clientv3's pauses, the retry after that
// pause counts as a new call.
const maxFailedCalls = 256

// Retry is a request with which clientv3 has repeated a failed call by itself. Method is the name of the gRPC method, such as Range.
type Retry struct {
	At     time.Duration
	Method string
}

// RecordAttempt adds a [Retry] if an earlier attempt of the call with this response object has failed.
func (l *Log) RecordAttempt(method string, response any) {
	if slices.Contains(l.failedCalls, response) {
		l.Retries = append(l.Retries, Retry{At: l.now, Method: method})
	}
}

// RecordFailedAttempt records that an attempt of the call with this response object has failed.
func (l *Log) RecordFailedAttempt(response any) {
	l.failedCalls = append(l.failedCalls, response)
	if len(l.failedCalls) > maxFailedCalls {
		l.failedCalls = l.failedCalls[1:]
	}
}
