package cli

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/internal/text"
)

// credentials are the settings and files for connecting to the user's cluster.
type credentials struct {
	endpoints                 []string
	caFile, certFile, keyFile string
	user, passwordFile        string

	modTimes []time.Time // the files' modification times at the last read
	config   clientv3.Config
}

// load returns the configuration, rereading the files if one has changed. On an error it returns the previous configuration.
func (c *credentials) load() (clientv3.Config, error) {
	files := []time.Time{}
	for _, one := range []struct{ flag, file string }{
		{"--cacert", c.caFile},
		{"--cert", c.certFile},
		{"--key", c.keyFile},
		{"--password-file", c.passwordFile},
	} {
		if one.file == "" {
			continue
		}
		info, err := os.Stat(one.file)
		if err != nil {
			return c.config, fmt.Errorf("%s: %w", one.flag, err)
		}
		files = append(files, info.ModTime())
	}
	if c.modTimes != nil && slices.Equal(files, c.modTimes) {
		return c.config, nil
	}
	config := clientv3.Config{Endpoints: c.endpoints, Username: c.user, Logger: zap.NewNop()}
	if c.passwordFile != "" {
		password, err := text.ReadFile(c.passwordFile)
		if err != nil {
			return c.config, fmt.Errorf("--password-file: %w", err)
		}
		config.Password = strings.TrimRight(password, "\r\n")
	}
	var err error
	if config.TLS, err = (transport.TLSInfo{TrustedCAFile: c.caFile, CertFile: c.certFile, KeyFile: c.keyFile}).ClientConfig(); err != nil {
		return c.config, fmt.Errorf("--cacert, --cert and --key: %w", err)
	}
	if config.TLS.RootCAs.Equal(x509.NewCertPool()) {
		return c.config, fmt.Errorf("--cacert: %s has no certificate", c.caFile)
	}
	config.TLS.MinVersion = tls.VersionTLS12
	c.config, c.modTimes = config, files
	return config, nil
}
