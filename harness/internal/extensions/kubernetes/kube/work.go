package kube

import (
	"io"
	"net/http"
	"path"
	"strings"
	"sync/atomic"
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
	forward := forwardTo(strings.TrimPrefix(server, "https://"), transport)
	address, stop, err := serveTLS(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !p.ended.Load() || !isWork(r) {
			forward.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = io.WriteString(w, workEnded) // the client may be gone
	}))
	p.url, p.close = "https://"+address, stop
	return err
}

// isWork reports whether a request gives the controller more to do. A stand-in for a kubelet or a scheduler only helps it to finish.
func isWork(r *http.Request) bool {
	last := path.Base(r.URL.Path)
	return r.Method != http.MethodGet && r.Method != http.MethodHead && last != "status" && last != "binding"
}

// EndWork refuses further writes in the context "work" of Kubeconfig. WorkKubeconfig is not affected.
func (s *Server) EndWork() { s.work.ended.Store(true) }
