package engine

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"
)

// This file makes the certificates of a cluster that serves its clients over TLS, and renews, replaces and expires them while it runs.
//
//	authority of the members ──► certificate of the members, in a file that etcd reads for every new connection
//	authority of the clients ──► certificate of the clients, in their tls.Config
//
// Certificates are only checked when a connection is made, so changing them never affects open connections.

// Certificates holds the TLS certificates of one cluster. The keys are derived from the cluster's name, and the validity periods from the
// clock, so in virtual time the same seed always produces the same certificates. Its methods are safe for concurrent use.
type Certificates struct {
	files      CertificateFiles
	cluster    string
	clientName string     // the name in the clients' certificate
	clientCA   *authority // never replaced, because etcd reads the trusted CA file only at startup

	mu         sync.Mutex // guards the fields below
	serial     int64      // the serial number of the members' latest certificate
	memberCA   *authority // signs the members' current certificates
	generation int        // how many authorities the members have had
	expired    bool       // Expire was called, and Renew has not been called since
	config     *tls.Config
}

// CertificateFiles are the files that a member needs, in PEM: its certificate, its key, and the CA for client certificates. The
// certificate's file is replaced when the certificate is; the others stay as they are.
type CertificateFiles struct{ Certificate, Key, ClientAuthority string }

// validity is how long a certificate is valid: longer than any run.
const validity = 10 * 365 * 24 * time.Hour

// NewCertificates makes the certificates of a cluster, and creates the directory for the files of its members.
func NewCertificates(dir, cluster string) (*Certificates, error) {
	return NewCertificatesFor(dir, cluster, "client")
}

// NewCertificatesFor is like NewCertificates, but sets the name in the client certificate. etcd may treat it as a user name.
func NewCertificatesFor(dir, cluster, client string) (*Certificates, error) {
	c := &Certificates{
		clientName: client,
		files: CertificateFiles{
			Certificate: filepath.Join(dir, "member.crt"), Key: filepath.Join(dir, "member.key"),
			ClientAuthority: filepath.Join(dir, "clients.crt"),
		},
		cluster: cluster,
	}
	if err := c.create(dir); err != nil {
		return nil, fmt.Errorf("certificates of cluster %s: %w", cluster, err)
	}
	return c, nil
}

func (c *Certificates) create(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	var err error
	if c.clientCA, err = newAuthority(c.cluster, "clients"); err != nil {
		return err
	}
	der, err := x509.MarshalPKCS8PrivateKey(c.memberKey())
	if err != nil {
		return err
	}
	if err := writePEM(c.files.Key, "PRIVATE KEY", der); err != nil {
		return err
	}
	if err := writePEM(c.files.ClientAuthority, "CERTIFICATE", c.clientCA.certificate.Raw); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.replaceCA()
}

// Files returns the files of the members. Their names never change.
func (c *Certificates) Files() CertificateFiles { return c.files }

// Client returns the TLS configuration for clients, which trusts the members' current certificate authority. It returns the same pointer
// until the next Rotate, and the caller must not modify it.
func (c *Certificates) Client() *tls.Config {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.config
}

// ClientFiles writes the configuration from Client to files, for a client in a separate process. It returns the paths of the client's
// certificate, its key, and the authority that it must trust. Each Rotate leads to new paths.
func (c *Certificates) ClientFiles() (certificate, key, authority string, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	own := c.config.Certificates[0]
	der, err := x509.MarshalPKCS8PrivateKey(own.PrivateKey)
	if err != nil {
		return "", "", "", err
	}
	name := func(of string) string {
		return filepath.Join(filepath.Dir(c.files.Key), fmt.Sprintf("%s-%d.pem", of, c.generation))
	}
	certificate, key, authority = name("client-certificate"), name("client-key"), name("authority")
	return certificate, key, authority, errors.Join(
		writePEM(certificate, "CERTIFICATE", own.Certificate[0]), writePEM(key, "PRIVATE KEY", der),
		writePEM(authority, "CERTIFICATE", c.memberCA.certificate.Raw),
	)
}

// Rotate gives the members a certificate from a new authority, and makes a new configuration for clients: one that trusts the new authority
// and not the old one. Between Expire and Renew, the new certificate is expired too.
func (c *Certificates) Rotate() error { return c.change("rotate", c.replaceCA) }

// Rotated reports whether Rotate was called.
func (c *Certificates) Rotated() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.generation > 1
}

// Expire gives the members a just-expired certificate from the current authority, as if theirs had run out.
func (c *Certificates) Expire() error {
	return c.change("expire", func() error {
		c.expired = true
		return c.issue()
	})
}

// Renew gives the members a valid certificate from the current authority.
func (c *Certificates) Renew() error {
	return c.change("renew", func() error {
		c.expired = false
		return c.issue()
	})
}

func (c *Certificates) change(what string, do func() error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := do(); err != nil {
		return fmt.Errorf("%s the certificates of cluster %s: %w", what, c.cluster, err)
	}
	return nil
}

// replaceCA replaces the members' authority. The caller holds c.mu.
func (c *Certificates) replaceCA() error {
	c.generation++
	members, err := newAuthority(c.cluster, fmt.Sprintf("members %d", c.generation))
	if err != nil {
		return err
	}
	pair, err := c.clientCA.issueClient(c.clientName)
	if err != nil {
		return err
	}
	c.memberCA = members
	c.config = &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{pair}}
	c.config.RootCAs.AddCert(members.certificate)
	return c.issue()
}

// issue issues a certificate to the members. The caller holds c.mu.
func (c *Certificates) issue() error {
	until := time.Now().Add(validity)
	if c.expired {
		until = time.Now().Add(-time.Second)
	}
	c.serial++
	der, err := c.memberCA.issueMember(c.cluster, c.memberKey(), c.serial, until)
	if err != nil {
		return err
	}
	return writePEM(c.files.Certificate, "CERTIFICATE", der)
}

// writePEM replaces a file atomically, so that readers never see half of it.
func writePEM(file, kind string, der []byte) error {
	next := file + ".next"
	if err := os.WriteFile(next, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
		return err
	}
	return os.Rename(next, file)
}
