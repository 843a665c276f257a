package apiserver

import (
	"bytes"
	"errors"
	"io"
	"sync"
	"time"
)

// lag is a fault that delays the watches of a resource.
type lag struct {
	resource string
	delay    time.Duration
	onEvent  func()
}

// DelayWatches delays all events on the watches of a resource, until remove is called. hit is closed when the first event is delayed.
func (p *Proxy) DelayWatches(resource string, delay time.Duration) (hit <-chan struct{}, remove func()) {
	first := make(chan struct{})
	return first, addTo(p, &p.lags, &lag{resource, delay, sync.OnceFunc(func() { close(first) })})
}

// delayEvent returns the delay of an event that arrives now.
func (p *Proxy) delayEvent(resource string) (delay time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.lags {
		if l.resource == resource {
			l.onEvent()
			delay = max(delay, l.delay)
		}
	}
	return delay
}

// laggingBody wraps the response body of a watch, and delays its bytes, which works for every encoding. Each piece is delayed by the same
// amount, so the controller still sees the events one at a time and with their original spacing.
type laggingBody struct {
	upstream io.ReadCloser
	pieces   chan piece
	current  piece
	closed   chan struct{}
	close    func() error
}

// piece is the result of one read.
type piece struct {
	data []byte
	err  error
	due  time.Time
}

// maxPieces is how many delayed pieces of a watch are buffered. When the buffer is full, the proxy stops reading from the server.
const maxPieces = 1024

func newLaggingBody(upstream io.ReadCloser, delay func() time.Duration) *laggingBody {
	b := &laggingBody{upstream: upstream, pieces: make(chan piece, maxPieces), closed: make(chan struct{})}
	var reading sync.WaitGroup
	b.close = sync.OnceValue(func() error {
		defer reading.Wait()
		close(b.closed)
		return upstream.Close()
	})
	reading.Go(func() {
		buffer := make([]byte, 32<<10)
		for err := error(nil); err == nil; {
			var n int
			n, err = upstream.Read(buffer)
			next := piece{bytes.Clone(buffer[:n]), err, time.Now()}
			if n > 0 {
				next.due = next.due.Add(delay())
			}
			select {
			case b.pieces <- next:
			case <-b.closed:
				return
			}
		}
	})
	return b
}

func (b *laggingBody) Read(to []byte) (int, error) {
	for len(b.current.data) == 0 {
		if b.current.err != nil {
			return 0, b.current.err
		}
		select {
		case b.current = <-b.pieces:
		case <-b.closed:
			return 0, io.ErrClosedPipe
		}
		time.Sleep(time.Until(b.current.due))
	}
	n := copy(to, b.current.data)
	b.current.data = b.current.data[n:]
	return n, nil
}

// Write forwards the client's data on a watch that was upgraded to a WebSocket, as Java's fabric8 client does.
func (b *laggingBody) Write(data []byte) (int, error) {
	if socket, ok := b.upstream.(io.Writer); ok {
		return socket.Write(data)
	}
	return 0, errors.ErrUnsupported
}

func (b *laggingBody) Close() error { return b.close() }
