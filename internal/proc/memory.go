package proc

import (
	"io/fs"
	"math"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
)

// This file finds out how much more memory this process may use. It knows only the limits of Linux.

// UnlimitedMemory stands for a limit that is not set, or not known.
const UnlimitedMemory int64 = math.MaxInt64

// MemoryRoom is how many bytes are left under each limit.
type MemoryRoom struct {
	// Machine and Cgroup are the free bytes on the machine and in this process's cgroup. Child processes share them. The page cache counts
	// as free.
	Machine, Cgroup int64
	// Data and AddressSpace are the bytes left under RLIMIT_DATA and RLIMIT_AS. These limits apply to each process separately.
	Data, AddressSpace int64
}

// Least returns the room under the tightest limit.
func (r MemoryRoom) Least() int64 { return min(r.Machine, r.Cgroup, r.Data, r.AddressSpace) }

// AvailableMemory returns the room that is left now.
func AvailableMemory() MemoryRoom { return memoryFiles{os.DirFS("/")}.room() }

// memoryFiles is the root of a file system with proc and sys.
type memoryFiles struct{ fs.FS }

func (s memoryFiles) room() MemoryRoom {
	r := MemoryRoom{
		Machine:      UnlimitedMemory,
		Cgroup:       s.cgroupRoom(),
		Data:         s.processRoom("Max data size", "VmData:"),
		AddressSpace: s.processRoom("Max address space", "VmSize:"),
	}
	if kilobytes, ok := s.number("proc/meminfo", "MemAvailable:"); ok {
		r.Machine = kilobytes << 10
	}
	return r
}

func (s memoryFiles) processRoom(limitLabel, usageLabel string) int64 {
	limit, ok := s.number("proc/self/limits", limitLabel)
	if !ok {
		return UnlimitedMemory
	}

	kilobytes, _ := s.number("proc/self/status", usageLabel)
	return max(0, limit-kilobytes<<10)
}

// cgroupFiles has the names that a version of cgroups uses.
type cgroupFiles struct{ mount, limit, usage, statPrefix string }

var (
	cgroupV1 = cgroupFiles{"sys/fs/cgroup/memory", "memory.limit_in_bytes", "memory.usage_in_bytes", "total_"}
	cgroupV2 = cgroupFiles{"sys/fs/cgroup", "memory.max", "memory.current", ""}
)

func (s memoryFiles) cgroupRoom() int64 {
	room := UnlimitedMemory
	for _, line := range s.lines("proc/self/cgroup") {
		_, rest, _ := strings.Cut(line, ":")
		controllers, group, ok := strings.Cut(rest, ":")
		switch {
		case ok && controllers == "":
			room = min(room, s.groupRoom(cgroupV2, group))
		case slices.Contains(strings.Split(controllers, ","), "memory"):
			room = min(room, s.groupRoom(cgroupV1, group))
		}
	}
	return room
}

// groupRoom returns the free bytes under the tightest memory limit of a cgroup and its ancestors. A container may see its own group as the
// root.
func (s memoryFiles) groupRoom(files cgroupFiles, group string) int64 {
	room := UnlimitedMemory
	if parent := path.Dir(group); parent != group {
		room = s.groupRoom(files, parent)
	}

	dir := path.Join(files.mount, group)
	limit, ok := s.number(path.Join(dir, files.limit), "")
	if !ok {
		return room
	}

	used, _ := s.number(path.Join(dir, files.usage), "")
	for _, label := range []string{"active_file", "inactive_file"} {
		cached, _ := s.number(path.Join(dir, "memory.stat"), files.statPrefix+label)
		used = max(0, used-cached)
	}
	return min(room, max(0, limit-used))
}

// number returns the number after the label that begins a line. ok is false for a word such as "max" or "unlimited".
func (s memoryFiles) number(file, label string) (n int64, ok bool) {
	for _, line := range s.lines(file) {
		if rest, found := strings.CutPrefix(line, label); found {
			word, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
			n, err := strconv.ParseInt(word, 10, 64)
			return n, err == nil
		}
	}
	return 0, false
}

func (s memoryFiles) lines(file string) []string {
	content, _ := fs.ReadFile(s, file) // without the file, there is no known limit
	return strings.Split(string(content), "\n")
}
