package members

import "sync"

// Variables guards the process-wide variables of etcd, gRPC and Go that the virtual engine changes. A virtual run holds the lock for
// writing. An embedded cluster needs the original values, so it holds the lock for reading. Use only TryLock and TryRLock: the holder may
// belong to the same test, and waiting would deadlock.
var Variables sync.RWMutex
