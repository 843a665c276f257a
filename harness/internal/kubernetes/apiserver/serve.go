package apiserver

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"strings"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/proxy"
)

// silent discards the errors of a proxy, since faults break connections all the time.
var silent = log.New(io.Discard, "", 0)

// connectionKey is the context key of a request's connection.
type connectionKey struct{}

// serveTLS serves on a free port, with a certificate of its own, until stop is called.
func serveTLS(handler http.Handler) (address string, stop func(), err error) {
	certificate, err := selfSigned()
	if err != nil {
		return "", nil, err
	}
	listener, err := net.Listen("tcp", proxy.AnyPort)
	if err != nil {
		return "", nil, err
	}
	server := &http.Server{
		Handler: handler, TLSConfig: &tls.Config{Certificates: []tls.Certificate{certificate}}, ErrorLog: silent,
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, connectionKey{}, c)
		},
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = server.ServeTLS(listener, "", "") // returns when the server is closed
	}()
	return listener.Addr().String(), func() { _ = server.Close(); <-done }, nil
}

// forwardTo returns a handler for serveTLS that passes requests on to the API server at an address.
func forwardTo(upstream string, transport http.RoundTripper) http.Handler {
	return &httputil.ReverseProxy{
		Transport: transport, FlushInterval: -1, ErrorLog: silent, ErrorHandler: abort,
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host, r.Out.URL.RawQuery = "https", upstream, r.In.URL.RawQuery
			convertApplyToJSON(r.Out)
		},
	}
}

// convertApplyToJSON converts the YAML body of a server-side apply to JSON, as the API server itself would. The server cannot encode a YAML
// body in its audit log, and then logs nothing about the write (kubernetes/kubernetes #110671).
func convertApplyToJSON(r *http.Request) {
	if r.Body == nil || !strings.HasPrefix(r.Header.Get("Content-Type"), "application/apply-patch+yaml") {
		return
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return // forwarding the broken body fails too
	}
	if converted, err := yaml.YAMLToJSONStrict(body); err == nil && !json.Valid(body) {
		body = converted
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	r.ContentLength = int64(len(body))
}

// abort handles a request that the API server did not answer. It closes the client's connection instead of sending a 502, so that the
// client sees the same failure as without a proxy.
func abort(_ http.ResponseWriter, r *http.Request, _ error) {
	if r.Context().Err() == nil {
		_ = r.Context().Value(connectionKey{}).(net.Conn).Close()
	}
	panic(http.ErrAbortHandler)
}

func selfSigned() (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	template := &x509.Certificate{
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	}
	template.Subject.CommonName = "kube-apiserver" // Java rejects a certificate without an issuer
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
}
