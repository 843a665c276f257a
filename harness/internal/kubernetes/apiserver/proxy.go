package apiserver

import (
	"bytes"
	"crypto/tls"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"
)

// Proxy sits between a controller and its API server, so that faults can affect individual writes and watches. It forwards all other
// requests, using the same HTTP version as the controller.
type Proxy struct {
	address      string
	stop         func()
	http1, http2 *http.Transport

	mu     sync.Mutex // guards the fields below
	traps  []*Trap
	lags   []*lag
	groups map[string][]string // for each resource, the API group paths that the controller has used
}

// Trap is a fault that waits for a write. Either function may be nil. They may be called concurrently, and may block.
type Trap struct {
	// Before reports whether to refuse a write.
	Before func(Request) (refuse bool)
	// After is called when the server has accepted a write, before the controller gets the response. It reports whether to replace the
	// response with a timeout error.
	After func(Request) (lose bool)
}

// startProxy starts a proxy for the server at an address.
func startProxy(upstream string) (_ *Proxy, err error) {
	transport := func(http2 bool) *http.Transport {
		return &http.Transport{
			TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: http2,
			DisableCompression: true, MaxIdleConnsPerHost: 16,
		}
	}
	p := &Proxy{http1: transport(false), http2: transport(true), groups: map[string][]string{}}
	if p.address, p.stop, err = serveTLS(forwardTo(upstream, p)); err != nil {
		return nil, err
	}
	return p, nil
}

func (p *Proxy) close() {
	p.stop()
	p.http1.CloseIdleConnections()
	p.http2.CloseIdleConnections()
}

// SetTrap passes each of the controller's writes to t, until remove is called.
func (p *Proxy) SetTrap(t Trap) (remove func()) { return addTo(p, &p.traps, &t) }

// addTo adds a fault to one of the proxy's lists. The list is copied on each change, because requests in flight read it without the lock.
func addTo[T comparable](p *Proxy, list *[]T, fault T) (remove func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	*list = append(slices.Clip(*list), fault)
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		*list = slices.DeleteFunc(slices.Clone(*list), func(other T) bool { return other == fault })
	}
}

// RoundTrip passes a request of the controller through the faults and on to the server.
func (p *Proxy) RoundTrip(r *http.Request) (*http.Response, error) {
	transport, request := p.http1, parseRequest(r)
	if r.ProtoMajor == 2 {
		transport = p.http2
	}
	p.mu.Lock()
	traps := p.traps
	if known := p.groups[request.Resource]; request.Resource != "" && !slices.Contains(known, request.group) {
		p.groups[request.Resource] = append(known, request.group)
	}
	p.mu.Unlock()
	if request.isWrite && len(traps) > 0 {
		return sendThrough(traps, transport, r, request)
	}
	response, err := transport.RoundTrip(r)
	if err == nil && request.isWatch && response.StatusCode < http.StatusMultipleChoices {
		response.Body = newLaggingBody(response.Body, func() time.Duration { return p.delayEvent(request.Resource) })
	}
	return response, err
}

// sendThrough sends a write, unless one of the traps refuses it.
func sendThrough(traps []*Trap, transport http.RoundTripper, r *http.Request, write Request) (_ *http.Response, err error) {
	if r.Body != nil {
		if write.Body, err = io.ReadAll(r.Body); err != nil {
			return nil, err
		}
		r.Body = io.NopCloser(bytes.NewReader(write.Body))
	}
	if slices.ContainsFunc(traps, func(t *Trap) bool { return t.Before != nil && t.Before(write) }) {
		return errorResponse(r, refusedMessage), nil
	}
	response, err := transport.RoundTrip(r)
	if err != nil || response.StatusCode >= http.StatusMultipleChoices {
		return response, err
	}
	if slices.ContainsFunc(traps, func(t *Trap) bool { return t.After != nil && t.After(write) }) {
		_ = response.Body.Close()
		return errorResponse(r, lostMessage), nil
	}
	return response, nil
}
