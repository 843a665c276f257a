package proc

import (
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func roomOf(files map[string]string) MemoryRoom {
	root := fstest.MapFS{}
	for name, content := range files {
		root[name] = &fstest.MapFile{Data: []byte(content + "\n")}
	}
	return memoryFiles{root}.room()
}

func TestRoomIsLimitLessUsage(t *testing.T) {
	require.Equal(t, MemoryRoom{Machine: 2048, Cgroup: 700, Data: UnlimitedMemory, AddressSpace: 3072}, roomOf(map[string]string{
		"proc/meminfo":                     "MemTotal:  9 kB\nMemAvailable:   2 kB",
		"proc/self/limits":                 "Max data size  unlimited  unlimited  bytes\nMax address space  4096  unlimited  bytes",
		"proc/self/status":                 "VmSize:\t  1 kB\nVmData:\t  1 kB",
		"proc/self/cgroup":                 "0::/pod/job",
		"sys/fs/cgroup/pod/job/memory.max": "max",
		"sys/fs/cgroup/pod/memory.max":     "1000",
		"sys/fs/cgroup/pod/memory.current": "600",
		"sys/fs/cgroup/pod/memory.stat":    "anon 300\ninactive_file 200\nactive_file 100",
	}))
}

func TestContainerSeesItsCgroupAsRoot(t *testing.T) {
	require.EqualValues(t, 600, roomOf(map[string]string{
		"proc/self/cgroup":                           "4:memory:/docker/1f\n0::/",
		"sys/fs/cgroup/memory/memory.limit_in_bytes": "1000",
		"sys/fs/cgroup/memory/memory.usage_in_bytes": "600",
		"sys/fs/cgroup/memory/memory.stat":           "inactive_file 1\ntotal_inactive_file 200",
	}).Least())
}

func TestOtherSystemsHaveNoKnownLimit(t *testing.T) {
	require.Equal(t, UnlimitedMemory, roomOf(nil).Least())
}
