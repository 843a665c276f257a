package inprocess

import (
	"sync"

	"go.etcd.io/etcd/server/v3/storage/wal"
)

// segmentSize is the size, in bytes, of a WAL segment. etcd preallocates two segments of 64 MB for each member. In an in-memory file system
// 30 members would take 4 GB, and a killed process would leave all of it behind. A log that is larger than a segment continues in the next,
// and no client can tell.
const segmentSize = 1 << 18

// setSegmentSize gives the segments that size. It is a variable of package wal, which etcd's own tests set too. It is set once, when the
// first server starts, so that worlds in one process do not race for it.
var setSegmentSize = sync.OnceFunc(func() { wal.SegmentSizeBytes = segmentSize })
