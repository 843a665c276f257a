package kube

import (
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"path"
	"sync/atomic"

	"github.com/stormwatch/stormwatch/harness/internal/sockets"
)

// workProxy carries the requests of the context "work", so that a run can end the work without knowing what does it.
type workProxy struct {
	url   string
	ended atomic.Bool
	close func()
}

const workEnded = `{"apiVersion":"v1","kind":"Status","status":"Failure","code":503,"reason":"ServiceUnavailable",` +
	`"message":"the run is ending, so Stormwatch accepts no more work"}`

// open starts to forward requests to a server. They keep their own token.
func (p *workProxy) open(server string, transport http.RoundTripper) error {
	target, err := url.Parse(server)
	if err != nil {
		return err
	}
	certificate, err := selfSigned()
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", sockets.AnyPort)
	if err != nil {
		return err
	}
	silent := log.New(io.Discard, "", 0)
	forward := &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) }, Transport: transport, FlushInterval: -1, ErrorLog: silent,
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }, // as if the server were down
	}
	outer := &http.Server{
		TLSConfig: &tls.Config{Certificates: []tls.Certificate{certificate}},
		ErrorLog:  silent,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if !p.ended.Load() || !isWork(r) {
				forward.ServeHTTP(w, r)
				return
			}
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusServiceUnavailable)
			_, _ = io.WriteString(w, workEnded) // the client may be gone
		}),
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = outer.ServeTLS(listener, "", "") // until it is closed
	}()
	p.url, p.close = "https://"+listener.Addr().String(), func() { _ = outer.Close(); <-done }
	return nil
}

// isWork reports whether a request gives the controller more to do. A stand-in for a kubelet or a scheduler only helps it to finish.
func isWork(r *http.Request) bool {
	last := path.Base(r.URL.Path)
	return r.Method != http.MethodGet && r.Method != http.MethodHead && last != "status" && last != "binding"
}

// EndWork refuses further writes in the context "work" of Kubeconfig. WorkKubeconfig is not affected.
func (s *Server) EndWork() { s.work.ended.Store(true) }
