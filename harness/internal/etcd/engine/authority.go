package engine

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"net"
	"time"
)

// authority is a certificate authority.
type authority struct {
	key         ed25519.PrivateKey
	certificate *x509.Certificate
}

// newAuthority makes an authority with a self-signed certificate.
func newAuthority(cluster, name string) (*authority, error) {
	a := &authority{key: deriveKey(cluster, name)}
	template := newTemplate(cluster+" "+name, 1, time.Now().Add(validity))
	template.IsCA, template.BasicConstraintsValid, template.KeyUsage = true, true, x509.KeyUsageCertSign
	der, err := a.sign(template, template, a.key)
	if err != nil {
		return nil, err
	}
	a.certificate, err = x509.ParseCertificate(der)
	return a, err
}

// issueMember issues a certificate to the members of a cluster, under the names that the engines give them.
func (a *authority) issueMember(cluster string, subjectKey ed25519.PrivateKey, serial int64, until time.Time) ([]byte, error) {
	template := newTemplate(cluster+" member", serial, until)
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	template.DNSNames, template.IPAddresses = []string{"*." + cluster}, []net.IP{net.IPv4(127, 0, 0, 1)}
	return a.sign(template, a.certificate, subjectKey)
}

// issueClient issues a client certificate with the given name.
func (a *authority) issueClient(name string) (tls.Certificate, error) {
	subjectKey := deriveKey(a.certificate.Subject.CommonName, "client")
	template := newTemplate(name, 2, time.Now().Add(validity))
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	der, err := a.sign(template, a.certificate, subjectKey)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: subjectKey}, err
}

func (a *authority) sign(template, parent *x509.Certificate, subjectKey ed25519.PrivateKey) ([]byte, error) {
	return x509.CreateCertificate(rand.Reader, template, parent, subjectKey.Public(), a.key) // Ed25519 uses no randomness
}

func (c *Certificates) memberKey() ed25519.PrivateKey { return deriveKey(c.cluster, "member") }

// deriveKey returns the private key of a named party, such as "member", in a cluster. These test keys protect nothing, so they are derived
// from the names, which keeps runs reproducible. Ed25519 signatures are deterministic too, and have a fixed length.
func deriveKey(cluster, party string) ed25519.PrivateKey {
	seed := sha256.Sum256([]byte(cluster + "/" + party))
	return ed25519.NewKeyFromSeed(seed[:])
}

// newTemplate returns a certificate template whose validity began long ago.
func newTemplate(name string, serial int64, until time.Time) *x509.Certificate {
	return &x509.Certificate{
		SerialNumber: big.NewInt(serial), Subject: pkix.Name{CommonName: name}, KeyUsage: x509.KeyUsageDigitalSignature,
		NotBefore: time.Now().Add(-validity), NotAfter: until,
	}
}
