// Package apiserver runs Kubernetes' API server between a controller and the etcd under test. Each replica of the controller has its own
// API server, as each node of a control plane does:
//
//	controller ═ link ═► Proxy ──► kube-apiserver ──► etcd
//	control client, work ────────┘
//
// The package learns what the controller does from the server's audit log. Begin reading at [Start] and [ParseAuditEntry].
package apiserver

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/proxy"
	"github.com/stormwatch/stormwatch/harness/internal/inject/link"
	"github.com/stormwatch/stormwatch/internal/proc"
	"github.com/stormwatch/stormwatch/internal/shell"
)

// Server is the API server of one controller. It serves on a loopback port, and its token grants full access.
type Server struct {
	// Kubeconfig is the file for connecting as the controller or, in the context "work", as another user. WorkKubeconfig is the same with
	// "work" as the current context.
	Kubeconfig, WorkKubeconfig string
	// Link carries the controller's connections to Proxy.
	Link   *link.Link
	Proxy  *Proxy
	unlink func()
	work   workProxy

	url, command string
	token        string // the token of the harness and the context "work", but not the controller
	client       *http.Client
	onAudit      func(s *Server, line string)
	onOutput     func(line string)
	kinds        sync.Map // caches each resource's kind, by the API path that lists the resource
	hung         atomic.Bool

	mu      sync.Mutex // guards the fields below
	process *proc.Program
	output  proc.Log
	served  bool // the server has been ready at least once
	gaveUp  bool // the process has printed givesUp
	closed  bool // End was called, so the process must not be restarted
}

// Setup configures an API server.
type Setup struct {
	Binary string   // the file of kube-apiserver
	CRDs   string   // a folder with custom resource definitions; empty: none
	Etcd   []string // the endpoints of the cluster
	Port   int      // the loopback port on which the server listens
	Dir    string   // the directory for the server's files
	// OnAudit receives each line of the audit log, which [ParseAuditEntry] reads.
	OnAudit func(s *Server, line string)
	// Copy receives each line that the server prints. It may be nil.
	Copy func(line string)
}

// startTimeout is how long a server may take to become ready. It takes about six seconds on an idle machine.
const startTimeout = 2 * time.Minute

// Start starts a server, and blocks until it is ready and serves the custom resources in s.CRDs.
func Start(ctx context.Context, s Setup) (_ *Server, err error) {
	var crds []crd
	if s.CRDs != "" {
		if crds, err = readCRDs(s.CRDs); err != nil {
			return nil, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	server := newServer(s)
	if server.Proxy, err = startProxy(strings.TrimPrefix(server.url, "https://")); err != nil {
		return nil, err
	}
	// Freeze the link while the server is hung. Otherwise the proxy would answer pings and TLS handshakes, and hide the hang.
	linked, unlink, err := proxy.Forward(server.Link, server.Proxy.address, server.hung.Load)
	if err != nil {
		server.Proxy.close()
		return nil, err
	}
	server.unlink = unlink
	if err = server.work.open(server.url, server.client.Transport); err != nil {
		unlink()
		server.Proxy.close()
		return nil, err
	}
	if err = server.writeFiles(s, linked); err == nil {
		err = server.run(nil)
	}
	if err == nil {
		err = server.await(ctx)
	}
	if err == nil && len(crds) > 0 {
		err = server.createCRDs(ctx, crds)
	}
	if err != nil {
		server.End()
		return nil, err
	}
	return server, nil
}

func newServer(s Setup) *Server {
	return &Server{
		Kubeconfig: filepath.Join(s.Dir, "kubeconfig"), WorkKubeconfig: filepath.Join(s.Dir, "kubeconfig-work"),
		url: fmt.Sprintf("https://127.0.0.1:%d", s.Port), token: rand.Text(), onAudit: s.OnAudit,
		Link: link.Plain(nil), onOutput: s.Copy,
		// The server's certificate is self-signed.
		client: &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, MaxIdleConnsPerHost: 4}},
	}
}

// writeFiles writes the files that the server and its clients need, and sets s.command. linked is the address to which the controller
// connects.
func (s *Server) writeFiles(setup Setup, linked string) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	der, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		return err
	}
	in := func(name string) string { return filepath.Join(setup.Dir, name) }
	password := rand.Text()
	const format = `{"apiVersion":"v1","kind":"Config","current-context":%q,"contexts":[` +
		`{"name":"controller","context":{"cluster":"it","user":"controller"}},` +
		`{"name":"work","context":{"cluster":"work","user":"work"}}],` +
		`"clusters":[{"name":"it","cluster":{"server":%q,"insecure-skip-tls-verify":true}},` +
		`{"name":"work","cluster":{"server":%q,"insecure-skip-tls-verify":true}}],` +
		`"users":[{"name":"controller","user":{"token":%q}},{"name":"work","user":{"token":%q}}]}`
	config := func(current, work string) []byte {
		return fmt.Appendf(nil, format, current, "https://"+linked, work, password, s.token)
	}
	s.command = shell.Line(setup.Binary,
		"--etcd-servers="+strings.Join(setup.Etcd, ","), "--bind-address=127.0.0.1", fmt.Sprintf("--secure-port=%d", setup.Port),
		"--cert-dir="+setup.Dir,
		"--token-auth-file="+in("tokens"), "--authorization-mode=AlwaysAllow", "--disable-admission-plugins=ServiceAccount",
		"--enable-admission-plugins=NamespaceAutoProvision", // nothing else creates namespaces
		"--audit-policy-file="+in("policy"), "--audit-log-path=-",
		"--service-cluster-ip-range=10.0.0.0/16", // large, since the workload may create a Service every second
		"--service-account-issuer=https://stormwatch", "--service-account-signing-key-file="+in("key.pem"),
		"--service-account-key-file="+in("key.pem"),
		"--etcd-compaction-interval=0", // the scenario controls compaction
	)
	return errors.Join(os.MkdirAll(setup.Dir, 0o700),
		os.WriteFile(in("key.pem"), pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}), 0o600),
		os.WriteFile(in("tokens"), []byte(s.token+","+harnessUser+",1,system:masters\n"+password+","+controllerUser+",2,system:masters\n"),
			0o600),
		os.WriteFile(in("policy"), []byte(auditPolicy), 0o600),
		os.WriteFile(s.Kubeconfig, config("controller", s.work.url), 0o600),
		os.WriteFile(s.WorkKubeconfig, config("work", s.url), 0o600))
}

// givesUp is a log line that shows that a starting server is about to fail. The server prints it if a Service was created while it was
// checking the Services' IP addresses, and exits a minute later.
const givesUp = "Shutting down ipallocator-repair-controller"

// run starts the process, and restarts it whenever it exits, like a kubelet. ended is the previous process, if any.
func (s *Server) run(ended *proc.Program) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.process != nil && s.process != ended {
		return nil
	}
	log := func(line string) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.output.Add(line)
		s.gaveUp = s.gaveUp || strings.Contains(line, givesUp)
	}
	onAudit := func(line string) { s.onAudit(s, line) }
	process, err := proc.Start(proc.Options{Command: s.command, Output: onAudit, Log: log, Copy: s.onOutput})
	if err != nil {
		return err
	}
	s.process, s.output, s.gaveUp = process, proc.Log{}, false
	go func() {
		<-process.Ended()
		<-time.After(time.Second)
		s.mu.Lock()
		again := s.served && s.process == process // false if Kill stopped the process, or if it was never ready
		s.mu.Unlock()
		if again {
			_ = s.run(process)
		}
	}()
	return nil
}

// await blocks until the server serves. It gives up if the server exits without ever having served.
func (s *Server) await(ctx context.Context) error {
	s.mu.Lock()
	ended := s.process.Ended()
	if s.served {
		ended = nil
	}
	s.mu.Unlock()
	for {
		err := s.do(ctx, http.MethodGet, "/readyz", "", nil)
		s.mu.Lock()
		s.served = s.served || err == nil
		printed, process, gaveUp := s.output.Lines(), s.process, s.gaveUp
		s.mu.Unlock()
		if err == nil {
			return nil
		}
		if gaveUp && process != nil {
			process.Kill()
			if err := s.run(process); err != nil {
				return err
			}
			return s.await(ctx)
		}
		select {
		case <-time.After(100 * time.Millisecond):
			continue
		case <-ended:
			err = errors.New("it has ended")
		case <-ctx.Done():
		}
		return fmt.Errorf("kube-apiserver does not serve: %w; it has printed:\n%s", err, strings.Join(printed, "\n"))
	}
}

// Kill kills the process, and blocks until it has fully stopped. It is not started again before Restart.
func (s *Server) Kill() {
	s.mu.Lock()
	process := s.process
	s.process = nil
	s.mu.Unlock()
	s.Link.Down()
	s.hung.Store(false)
	if process != nil {
		process.Kill()
	}
}

// Restart starts the process after Kill, and blocks until it serves or ctx ends.
func (s *Server) Restart(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if err := s.run(nil); err != nil {
		return err
	}
	s.Link.Up()
	return s.await(ctx)
}

// Hang pauses or resumes the process.
func (s *Server) Hang(hangs bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hung.Store(hangs && s.process != nil)
	switch {
	case s.process == nil:
	case hangs:
		s.process.Pause()
	default:
		s.process.Resume()
	}
}

// End stops the server permanently, and blocks until it has exited.
func (s *Server) End() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.Kill()
	s.unlink()
	s.Proxy.close()
	s.work.close()
	s.client.CloseIdleConnections()
}
