package delivery

import (
	"slices"
	"time"
)

// clientv3 makes up to 100 attempts within one call, and the harness sees each attempt as a request. All attempts of a call share one
// response object, whereas each call of the manager's own code gets a new one. This file uses that difference to recognize the retries.

// maxFailedCalls is how many failed calls a log remembers. If more calls fail meanwhile, a retry of an earlier one counts as a new call.
const maxFailedCalls = 256

// Retry is a request with which clientv3 has repeated a failed call by itself. Method is the name of the gRPC method, such as Range.
type Retry struct {
	At     time.Duration
	Method string
}

// With its default settings, clientv3 retries a call at most maxRetries times. It pauses for at least minRetryPause each time that it has
// tried a majority of the members, which is at most retriesPerPause attempts. Any further retries are due to the manager's own settings.
const (
	maxRetries      = 100
	retriesPerPause = 5
	minRetryPause   = 22 * time.Millisecond
)

// failedCall is a call whose first attempt has failed.
type failedCall struct {
	response any
	failedAt time.Duration
	retries  int
}

func (l *Log) indexOfCall(response any) int {
	return slices.IndexFunc(l.failedCalls, func(c failedCall) bool { return c.response == response })
}

// RecordAttempt adds a [Retry] if an earlier attempt of the call with this response object has failed, and clientv3 could also have made
// this attempt with its default settings.
func (l *Log) RecordAttempt(method string, response any) {
	i := l.indexOfCall(response)
	if i < 0 {
		return
	}

	call := &l.failedCalls[i]
	call.retries++
	pauses := int((l.now - call.failedAt) / minRetryPause)
	if call.retries <= min(maxRetries, (pauses+1)*retriesPerPause) {
		l.Retries = append(l.Retries, Retry{At: l.now, Method: method})
	}
}

// RecordFailedAttempt records that an attempt of the call with this response object has failed.
func (l *Log) RecordFailedAttempt(response any) {
	if l.indexOfCall(response) >= 0 {
		return
	}

	l.failedCalls = append(l.failedCalls, failedCall{response: response, failedAt: l.now})
	if len(l.failedCalls) > maxFailedCalls {
		l.failedCalls = l.failedCalls[1:]
	}
}
