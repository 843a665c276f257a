// Package deploy embeds the files in this folder that the stormwatch command needs. It exists because go:embed cannot reach files outside a
// package's own folder.
package deploy

import (
	_ "embed"
	"strings"
)

//go:embed haproxy.cfg
var haproxy string

// HAProxy returns haproxy.cfg, an HAProxy configuration that moves clients away from an unhealthy etcd member. See docs/failover.md.
func HAProxy() string { return strings.ReplaceAll(haproxy, "\r\n", "\n") } // Git may have checked the file out with CRLF
