// Package deploy embeds the files of this folder that the command needs. Go cannot embed them from another folder.
package deploy

import (
	_ "embed"
	"strings"
)

//go:embed haproxy.cfg
var haproxy string

// HAProxy returns haproxy.cfg, a configuration that moves any client away from a bad member of etcd. See docs/failover.md.
func HAProxy() string { return strings.ReplaceAll(haproxy, "\r\n", "\n") } // Git may have converted the file
