// Package inprocess is shared by the engines that run etcd's server in this process. It reads unexported fields, calls a server without a
// network, and keeps the process alive when a server exits.
//
// This package serves the harness. Programs and tests rarely import it.
package inprocess

import "sync"

// Variables guards the process-wide variables of etcd, gRPC and Go that a virtual world changes. A virtual world holds it for writing. An
// embedded cluster, which needs the original values, holds it for reading. Never wait for it, since the holder may belong to the same test.
var Variables sync.RWMutex
