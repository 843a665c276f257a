package members

import (
	"sync"

	"go.etcd.io/etcd/server/v3/storage/wal"
)

// segmentSize is the size of a WAL segment in bytes. By default etcd preallocates two segments of 64 MB for each member, so 30 members
// would take 4 GB of an in-memory file system, and a killed process would leave all of it behind. The size makes no difference to clients.
const segmentSize = 1 << 18

// setSegmentSize sets wal.SegmentSizeBytes, as etcd's own tests do. It does so only once, when the first server starts, so that concurrent
// runs do not race on the variable.
var setSegmentSize = sync.OnceFunc(func() { wal.SegmentSizeBytes = segmentSize })
