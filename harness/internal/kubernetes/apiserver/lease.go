package apiserver

import (
	"regexp"
	"strings"
)

// leasePrefix is where Lease objects are stored in etcd.
const leasePrefix = "/registry/leases/"

// LeaseKey returns the etcd key of a Lease object, given as namespace/name. For "" it returns the prefix of all of them.
func LeaseKey(lease string) string { return leasePrefix + lease }

// LeaseName returns the namespace and name of the Lease object at a key; ok is false for other keys.
func LeaseName(key string) (name string, ok bool) { return strings.CutPrefix(key, leasePrefix) }

// configMapKey matches the etcd key of a ConfigMap, and captures its namespace and name.
var configMapKey = regexp.MustCompile(`^/registry/configmaps/([^/]+)/([^/]+)$`)

// ConfigMapPath returns the API path of the ConfigMap at an etcd key, or "" for other keys.
func ConfigMapPath(key string) string {
	if part := configMapKey.FindStringSubmatch(key); part != nil {
		return "/api/v1/namespaces/" + part[1] + "/configmaps/" + part[2]
	}
	return ""
}
