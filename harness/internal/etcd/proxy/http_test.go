package proxy_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/proxy"
)

// lateBody is a request body that blocks after its last byte until resume is closed. It simulates a sender that is descheduled just before
// the read that would return io.EOF.
type lateBody struct {
	io.ReadCloser
	left   int64
	resume <-chan struct{}
	end    chan<- error // receives the error of the read that follows the last byte
}

func (b *lateBody) Read(p []byte) (int, error) {
	if b.left > 0 {
		n, err := b.ReadCloser.Read(p)
		b.left -= int64(n)
		return n, err
	}
	<-b.resume
	n, err := b.ReadCloser.Read(p)
	b.end <- err
	return n, err
}

func TestWatchSurvivesAnAnswerThatOvertakesItsRequest(t *testing.T) {
	created, end, update := make(chan struct{}), make(chan error, 1), make(chan struct{})
	etcd := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		fmt.Fprintln(w, "created")
		w.(http.Flusher).Flush()
		select {
		case <-update:
			fmt.Fprintln(w, "event")
		case <-r.Context().Done():
		}
	}))
	defer etcd.Close()
	front, err := proxy.NewServer(proxy.ServerOptions{
		Dial: func(ctx context.Context, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", etcd.Listener.Addr().String())
		},
		RoundTrip: func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
			r.Body = &lateBody{r.Body, r.ContentLength, created, end}
			return next.RoundTrip(r)
		},
	})
	require.NoError(t, err)
	defer front.Close()

	watch, err := http.Post("http://"+front.Address()+"/v3/watch", "application/json", strings.NewReader(`{"create_request": {}}`))
	require.NoError(t, err)
	defer watch.Body.Close()
	lines := bufio.NewScanner(watch.Body)
	require.True(t, lines.Scan(), lines.Err())
	close(created)
	require.Equal(t, io.EOF, <-end, "any other error makes the proxy hang up")
	close(update)
	require.True(t, lines.Scan(), lines.Err())
	require.Equal(t, "event", lines.Text())
}
