package keys

import (
	"syscall"

	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
)

func init() {
	findMemoryDir = func() (dir string, free int64) {
		var stat syscall.Statfs_t
		if dir = runstate.MemoryDir(); syscall.Statfs(dir, &stat) != nil {
			return "", 0
		}
		return dir, int64(stat.Bavail) * int64(stat.Bsize)
	}
}
