package config

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"strconv"
	"strings"
	"unicode"

	"github.com/BurntSushi/toml"

	"github.com/stormwatch/stormwatch/internal/text"
	"github.com/stormwatch/stormwatch/manager"
)

// TiProxy's defaults: one cluster with this name, whose PD has this address.
const (
	defaultCluster = "default"
	defaultPDAddrs = "127.0.0.1:2379"
)

// clustersKey is the key of the list of clusters.
const clustersKey = "proxy.backend-clusters"

// file is the part of TiProxy's configuration that is about clusters.
type file struct {
	Proxy struct {
		PDAddrs string `toml:"pd-addrs"`
		// BackendClusters are decoded one by one. Otherwise the TOML library would report every error with the line of the last cluster.
		BackendClusters []toml.Primitive `toml:"backend-clusters"`
	} `toml:"proxy"`
	Security struct {
		ClusterTLS tlsTable `toml:"cluster-tls"`
	} `toml:"security"`
}

type cluster struct {
	Name      string    `toml:"name"`
	PDAddrs   string    `toml:"pd-addrs"`
	NSServers []string  `toml:"ns-servers"`
	TLS       *tlsTable `toml:"cluster-tls"`
}

// Load reads a file and returns its targets; see [Parse].
func Load(path string) ([]manager.Target, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, &Error{File: path, Reason: "it cannot be read: " + err.Error(), Err: err}
	}
	return Parse(path, data)
}

// Parse returns the targets in a configuration, in order, with names and addresses trimmed. name is the file name in errors. Each cluster
// needs a unique name and at least one address, host:port. As in TiProxy, an http:// or https:// prefix is allowed in proxy.pd-addrs but
// not in the list of clusters. A cluster key that this package does not document is an error, and so is a key elsewhere that resembles a
// documented key. The error is an [*Error], or several joined.
func Parse(name string, data []byte) ([]manager.Target, error) {
	content := text.Decode(data)
	var f file
	f.Proxy.PDAddrs = defaultPDAddrs
	meta, err := toml.Decode(content, &f)
	if err != nil {
		return nil, decodeError(name, err)
	}
	p := parser{name: name, positions: locate(content, meta.Keys())}
	p.rejectUnknownKeys()
	shared := f.Security.ClusterTLS.shared()
	if len(f.Proxy.BackendClusters) == 0 && strings.TrimSpace(f.Proxy.PDAddrs) != "" {
		p.table, p.cluster = "proxy", -1
		p.add(cluster{Name: defaultCluster, PDAddrs: f.Proxy.PDAddrs}, shared)
	}
	p.table = clustersKey
	for i, raw := range f.Proxy.BackendClusters {
		p.cluster = i
		var c cluster
		if err := meta.PrimitiveDecode(raw, &c); err != nil {
			decodeErr := decodeError(name, err)
			decodeErr.Line = cmp.Or(p.positions.line(i, decodeErr.Key), decodeErr.Line)
			p.errs = append(p.errs, decodeErr)
			continue
		}
		p.add(c, shared)
	}
	if err := errors.Join(p.errs...); err != nil {
		return nil, err
	}
	return p.targets, nil
}

var (
	// typeErrorPattern matches the TOML library's message for a value of a wrong type, which has the line and the key in its text only.
	typeErrorPattern = regexp.MustCompile(`^toml: line (\d+) \(last key "([^"]*)"\): .*?(?:has type|found) ` +
		`(\S+?)(?:; destination has type (\S+))?$`)
	// typeNames translates the Go types in the TOML library's type errors into plain words. When the library expects a table, it names no
	// type.
	typeNames = map[string]string{
		"string": "a quoted string", "int64": "a number", "float64": "a number", "bool": "true or false", "boolean": "true or false",
		"time.Time": "a date",
		"slice":     "a list", "[]any": "a list", "[]map[string]any": "a list of tables", "map[string]any": "a table", "": "a table",
	}
)

func decodeError(name string, err error) *Error {
	var syntax toml.ParseError
	if errors.As(err, &syntax) {
		return &Error{File: name, Line: syntax.Position.Line, Key: syntax.LastKey, Reason: syntax.Message, Err: err}
	}
	if m := typeErrorPattern.FindStringSubmatch(err.Error()); m != nil {
		line, _ := strconv.Atoi(m[1])
		return &Error{
			File: name, Line: line, Key: m[2], Reason: fmt.Sprintf("it is %s, want %s", typeNames[m[3]], typeNames[m[4]]),
			Err: err,
		}
	}
	return &Error{File: name, Reason: err.Error(), Err: err}
}

// parser collects the targets of a file and everything that is wrong with it.
type parser struct {
	name      string
	positions keyPositions
	// table and cluster identify the table being read: proxy and -1, or an element of the list of clusters.
	table   string
	cluster int
	targets []manager.Target
	errs    []error
}

func (p *parser) errorf(cluster, key, format string, args ...any) {
	err := fmt.Errorf(format, args...)
	p.errs = append(p.errs, &Error{
		File: p.name, Line: p.line(key), Cluster: cluster, Key: key, Reason: err.Error(), Err: errors.Unwrap(err),
	})
}

// line returns the line of a key in the current table, or of a fully qualified key.
func (p *parser) line(key string) int {
	if strings.Contains(key, ".") {
		return p.positions.line(-1, key)
	}
	return p.positions.line(p.cluster, p.table+"."+key)
}

// add adds the target of one cluster, or everything that is wrong with it.
func (p *parser) add(c cluster, shared tlsTable) {
	before := len(p.errs)
	target := manager.Target{Cluster: strings.TrimSpace(c.Name), NameServers: c.NSServers}
	tlsKey := "security.cluster-tls"
	if c.TLS != nil {
		shared, tlsKey = *c.TLS, "cluster-tls"
	}
	shared.apply(&target)
	if target.Cluster == "" {
		p.errorf("", "name", "the name is empty")
	}
	for _, earlier := range p.targets {
		if earlier.Cluster == target.Cluster {
			p.errorf(target.Cluster, "name", "the name occurs twice")
		}
	}
	// The error does not quote any address, since a password with a comma would be split across several of them.
	if strings.Contains(c.PDAddrs, "@") {
		p.errorf(target.Cluster, "pd-addrs", "an address has a user or a password, want host:port")
		p.targets = append(p.targets, target)
		return
	}
	for raw := range strings.SplitSeq(c.PDAddrs, ",") {
		address := strings.TrimSpace(raw)
		if address == "" {
			continue
		}
		if reason := p.invalidAddressReason(address); reason != "" {
			p.errorf(target.Cluster, "pd-addrs", "address %q: %s", address, reason)
		}
		target.Endpoints = append(target.Endpoints, address)
	}
	if len(target.Endpoints) == 0 {
		p.errorf(target.Cluster, "pd-addrs", "there is no address, want host:port")
	}
	if len(p.errs) == before {
		p.validate(target, tlsKey)
	}
	// Add the target even if it is invalid, so that another cluster with the same name is reported.
	p.targets = append(p.targets, target)
}

// validate reports the errors of manager.Target.Validate. tlsKey is the TOML key at which an error about certificates is reported.
func (p *parser) validate(target manager.Target, tlsKey string) {
	var targetErr *manager.TargetError
	err := target.Validate()
	switch {
	case err == nil:
	case errors.As(err, &targetErr) && targetErr.NameServer != "":
		p.errorf(target.Cluster, "ns-servers", "%q: %w", targetErr.NameServer, err)
	case errors.As(err, &targetErr) && targetErr.Endpoint != "":
		p.errorf(target.Cluster, "pd-addrs", "%w", err)
	default:
		p.errorf(target.Cluster, tlsKey, "%w", err)
	}
}

// invalidAddressReason says why something is not the address of a PD, which unlike an endpoint of a manager always has a
// port.
func (p *parser) invalidAddressReason(address string) string {
	rest := address
	if scheme, host, ok := strings.Cut(address, "://"); ok {
		if p.table == clustersKey {
			return "it has a scheme, want host:port"
		}
		if scheme != "http" && scheme != "https" {
			return "its scheme is neither http nor https"
		}
		rest = strings.TrimSuffix(host, "/")
	}
	host, port, err := net.SplitHostPort(rest)
	switch {
	case err != nil:
		return "it is not host:port"
	case strings.ContainsFunc(host, func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune("/?#", r) }):
		return "its host is not a valid host name"
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return "its port is not between 1 and 65535"
	}
	return ""
}
