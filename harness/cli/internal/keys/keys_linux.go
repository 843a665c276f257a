package keys

import (
	"syscall"

	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
)

func init() {
	memoryDir = func() (dir string, free uint64) {
		var stat syscall.Statfs_t
		if dir = runstate.MemoryDir(); syscall.Statfs(dir, &stat) != nil {
			return "", 0
		}
		return dir, stat.Bavail * uint64(stat.Bsize)
	}
}
