package manager

import (
	"io"
	"net/http"
	"time"
)

// These limit how many idle connections to one server are kept, and for how long.
const (
	idleHTTPConns = 8
	idleHTTPTime  = 90 * time.Second
)

// sharedHTTP is the one HTTP client of a cluster. Its connections use the cluster's network.
type sharedHTTP struct {
	gate      *gate
	transport *http.Transport
}

func newSharedHTTP(gate *gate, network *network) *sharedHTTP {
	return &sharedHTTP{gate: gate, transport: &http.Transport{
		// Dialing enters the gate separately, since a transport may keep dialing after its request has ended.
		DialContext:         gate.dialer(network.dial),
		DialTLSContext:      gate.dialer(network.dialTLS),
		MaxIdleConnsPerHost: idleHTTPConns,
		IdleConnTimeout:     idleHTTPTime,
	}}
}

// RoundTrip makes sharedHTTP an [http.RoundTripper] that fails with a [*ClusterGoneError] once the runtime is gone;
// a response that is being read then fails in the same way.
func (s *sharedHTTP) RoundTrip(request *http.Request) (*http.Response, error) {
	if err := s.gate.enter(); err != nil {
		if request.Body != nil {
			_ = request.Body.Close()
		}
		return nil, err
	}
	// Leave the gate on return, not when the body has been read. A caller who never closes a body must not keep the runtime from closing.
	defer s.gate.inFlight.Done()
	ctx, end := s.gate.join(request.Context())
	response, err := s.transport.RoundTrip(request.WithContext(ctx))
	if err != nil {
		end()
		return nil, s.gate.mapError(err)
	}
	response.Body = &httpBody{response.Body, end}
	return response, nil
}

type httpBody struct {
	io.ReadCloser
	end func()
}

func (b *httpBody) Close() error {
	defer b.end()
	return b.ReadCloser.Close()
}
