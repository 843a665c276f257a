package members

import (
	"go.etcd.io/etcd/client/pkg/v3/transport"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
)

// TLSInfo returns etcd's TLS settings for serving clients with the certificates c, or the zero value if c is nil. Clients must present a
// certificate, but its common name is not used as an etcd user.
func TLSInfo(c *engine.Certificates) transport.TLSInfo {
	if c == nil {
		return transport.TLSInfo{}
	}
	f := c.Files()
	return transport.TLSInfo{CertFile: f.Certificate, KeyFile: f.Key, TrustedCAFile: f.ClientAuthority}
}

// Scheme returns the scheme of the client URLs of members with these certificates.
func Scheme(c *engine.Certificates) string {
	if c == nil {
		return "http"
	}
	return "https"
}
