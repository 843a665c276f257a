package tidb

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"
	"unicode"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
)

const (
	prometheusKey = "/topology/prometheus"
	// prometheusTries is how many rounds through the members a Prometheus lookup makes, as in TiProxy, and prometheusPause the pause
	// between two rounds.
	prometheusTries = 3
	prometheusPause = 100 * time.Millisecond
)

// ErrNoPrometheus means that no Prometheus is announced in the cluster.
var ErrNoPrometheus = errors.New("no Prometheus is announced")

// Prometheus is the address of a cluster's Prometheus, as TiUP announces it.
type Prometheus struct {
	IP         string `json:"ip"`
	BinaryPath string `json:"binary_path"`
	Port       int    `json:"port"`
}

// URL returns its address for an HTTP client.
func (p Prometheus) URL() string { return "http://" + net.JoinHostPort(p.IP, strconv.Itoa(p.Port)) }

// AnnouncementError means that a cluster's Prometheus announcement cannot be used. Endpoint is empty.
type AnnouncementError struct {
	guard.Where
	// Revision is the revision of the announcement.
	Revision int64
	Err      error
}

func (e *AnnouncementError) Error() string {
	return fmt.Sprintf("Prometheus announced at revision %d (%v): %v", e.Revision, e.Where, e.Err)
}

func (e *AnnouncementError) Unwrap() error { return e.Err }

// FindPrometheus looks up the cluster's Prometheus in etcd. It asks the members of the cluster one after another, each with a timeout of
// Config.Watch.RequestTimeout, for up to three rounds, and blocks no longer than ctx. It fails with a [*manager.OpError] if no member
// answers, with [ErrNoPrometheus], wrapped, if none is announced, with an [*AnnouncementError] if the announcement cannot be used, and with
// the errors of [manager.Cluster.Get]. Like TiProxy, it uses the first key with the prefix /topology/prometheus.
func FindPrometheus(ctx context.Context, c *manager.Cluster) (Prometheus, error) {
	begun := time.Now()
	response, err := getAnnouncement(ctx, c)
	if err != nil {
		return Prometheus{}, err
	}
	where := guard.Where{Cluster: c.Name(), Key: prometheusKey, Elapsed: time.Since(begun)}
	if len(response.Kvs) == 0 {
		return Prometheus{}, &guard.OpError{Where: where, Op: "find Prometheus", Err: ErrNoPrometheus}
	}
	where.Key = string(response.Kvs[0].Key)
	found, err := parsePrometheus(response.Kvs[0].Value)
	if err != nil {
		return Prometheus{}, &AnnouncementError{Where: where, Revision: response.Kvs[0].ModRevision, Err: err}
	}
	return found, nil
}

func getAnnouncement(ctx context.Context, c *manager.Cluster) (response *clientv3.GetResponse, err error) {
	for n := range prometheusTries {
		if n > 0 && !guard.Pause(ctx, prometheusPause) {
			break
		}
		response, err = c.Get(ctx, prometheusKey, clientv3.WithPrefix(), clientv3.WithLimit(1))
		var failed *guard.OpError
		if !errors.As(err, &failed) || guard.IsAnswer(err) || ctx.Err() != nil {
			break
		}
	}
	return response, err
}

func parsePrometheus(value []byte) (Prometheus, error) {
	var p Prometheus
	if err := json.Unmarshal(value, &p); err != nil {
		return Prometheus{}, fmt.Errorf("announcement is not the expected JSON: %w", err)
	}
	if p.Port < 1 || p.Port > 65535 {
		return Prometheus{}, fmt.Errorf("port %d is not between 1 and 65535", p.Port)
	}
	if reason := invalidHostReason(p.IP); reason != "" {
		return Prometheus{}, fmt.Errorf("address %q: %s", p.IP, reason)
	}
	return p, nil
}

// invalidHostReason says why something is not the name or address of a host.
func invalidHostReason(host string) string {
	if host == "" {
		return "it is empty"
	}
	if net.ParseIP(host) != nil {
		return ""
	}
	bad := func(r rune) bool {
		return unicode.IsSpace(r) || !unicode.IsPrint(r) || strings.ContainsRune(`/?#@:[]%\`, r)
	}
	if strings.ContainsFunc(host, bad) {
		return "it is neither an IP address nor a host name"
	}
	return ""
}
