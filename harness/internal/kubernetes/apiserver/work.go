package apiserver

import (
	"io"
	"net/http"
	"path"
	"strings"
	"sync/atomic"
)

// workProxy forwards the requests of the kubeconfig context "work", which the user's workload uses. A run can thus stop the workload by
// refusing its writes, without knowing which process sends them.
type workProxy struct {
	url   string
	ended atomic.Bool
	close func()
}

const workEnded = `{"apiVersion":"v1","kind":"Status","status":"Failure","code":503,"reason":"ServiceUnavailable",` +
	`"message":"the run is ending, so Stormwatch accepts no more work"}`

// open starts forwarding requests to the server. It leaves their bearer tokens unchanged.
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

// isWork reports whether a request gives the controller more to do. Reads do not. Neither do status updates and bindings, with which a fake
// kubelet or scheduler only helps the controller finish.
func isWork(r *http.Request) bool {
	last := path.Base(r.URL.Path)
	return r.Method != http.MethodGet && r.Method != http.MethodHead && last != "status" && last != "binding"
}

// EndWork refuses further writes in the context "work" of Kubeconfig. WorkKubeconfig is not affected.
func (s *Server) EndWork() { s.work.ended.Store(true) }
