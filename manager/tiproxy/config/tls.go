package config

import (
	"crypto/tls"
	"strings"
	"sync"

	"github.com/stormwatch/stormwatch/manager"
)

// tlsTable is the TOML table [security.cluster-tls], or the cluster-tls table of a single cluster.
type tlsTable struct {
	CA         string `toml:"ca"`
	Cert       string `toml:"cert"`
	Key        string `toml:"key"`
	SkipCA     bool   `toml:"skip-ca"`
	MinVersion string `toml:"min-tls-version"`
}

// shared returns the table for all clusters as TiProxy interprets it: with neither ca nor skip-ca, it uses plaintext.
func (t tlsTable) shared() tlsTable {
	if t.CA == "" && !t.SkipCA {
		return tlsTable{}
	}
	return t
}

func (t tlsTable) apply(target *manager.Target) {
	if t == (tlsTable{MinVersion: t.MinVersion}) {
		return
	}
	target.TLS = baseTLSConfig(t.minVersion(), t.SkipCA && t.CA == "")
	target.TLSFiles = manager.TLSFiles{CA: t.CA, Cert: t.Cert, Key: t.Key, AnyName: t.CA != ""}
}

// minVersion accepts any string that ends in a version and otherwise defaults to 1.2, as TiProxy does.
func (t tlsTable) minVersion() uint16 {
	for version, suffix := range map[uint16]string{tls.VersionTLS10: "1.0", tls.VersionTLS11: "1.1", tls.VersionTLS13: "1.3"} {
		if strings.HasSuffix(t.MinVersion, suffix) {
			return version
		}
	}
	return tls.VersionTLS12
}

var baseTLSConfigs sync.Map // *tls.Config, keyed by the arguments of baseTLSConfig

// baseTLSConfig returns a target's TLS settings other than its files, or nil for the manager's default. It returns the same pointer each
// time, since a manager treats a new pointer as a changed target.
func baseTLSConfig(minVersion uint16, skip bool) *tls.Config {
	if minVersion == tls.VersionTLS12 && !skip {
		return nil
	}
	type key struct {
		minVersion uint16
		skip       bool
	}
	config, _ := baseTLSConfigs.LoadOrStore(key{minVersion, skip}, &tls.Config{MinVersion: minVersion, InsecureSkipVerify: skip})
	return config.(*tls.Config)
}
