package keys

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/internal/format"
	"github.com/stormwatch/stormwatch/internal/proc"
)

// These constants estimate how many bytes of memory the keys of --keys need. The figures are rounded up from the measurements in
// docs/reference/programs.md.
const (
	perFileByte   = 15 // per byte of the file, while it is parsed
	perKeptByte   = 4  // per byte of keys and values, kept in the parent process
	perRun        = 100 << 20
	perRunByte    = 4
	perMemberByte = 3
	perMemberKey  = 700
	// perPipedByte is added for a member's database and log, if [Loader.DataDir] keeps them in memory.
	perPipedByte = 3
	// A member's files take filesPerMember, and filesPerByte for each byte of keys and values. Six idle members were measured at 4 MB in
	// all. An etcd binary also preallocates two WAL files of 64 MB each.
	filesPerMember         = 4 << 20
	filesPerByte           = 4
	preallocatedPerProcess = 128 << 20
	// mappedPerMember is the address space that etcd maps for a database of any size.
	mappedPerMember = 10 << 30
)

const (
	memoryHint       = "provide more memory, or load only the prefixes that the program reads"
	addressSpaceHint = "etcd maps 10 GB for each member, so limit memory with ulimit -d or a cgroup instead"
	diskHint         = "if the keys may reach the disk, save them in a file, and name that file in --keys"
	memoryDirHint    = "keys from a pipe must stay off the disk, so enlarge /dev/shm, as with docker run --shm-size; " + diskHint
)

// demand is what one run needs of a limited resource, and how much there is.
type demand struct {
	resource, limit, advice string
	need, room              int64
}

func (d demand) runs() int64 { return d.room / d.need }

func (d demand) String() string {
	return fmt.Sprintf("a run needs about %s of %s, and %s leaves %s", formatSize(d.need), d.resource, d.limit, formatSize(d.room))
}

func formatSize(n int64) string {
	if n < 1<<30 {
		return fmt.Sprintf("%d MB", n>>20)
	}
	return fmt.Sprintf("%.1f GB", float64(n)/(1<<30))
}

// Workers returns how many runs, each with the given number of etcd members, should execute in parallel so that the keys fit into memory.
// given is the value of --workers. Zero means the engine's default, both there and in the result. The memory need is only an estimate, so
// an explicit --workers is kept, with a warning. Otherwise Workers returns an error if not even one run fits.
func (l *Loader) Workers(e runner.Engine, members, given int) (int, error) {
	d := l.tightestDemand(e.Kind, int64(members))
	switch {
	case d.runs() >= int64(cmp.Or(given, e.Parallelism())):
		return given, nil
	case given > 0:
		fmt.Fprintf(l.command.ErrOrStderr(), "warning: --workers %d may not fit: %s\n", given, d)
		return given, nil
	case d.runs() == 0:
		return 0, l.CheckRoom(e.Kind, members)
	}

	fmt.Fprintf(l.command.ErrOrStderr(), "running at most %d at once: %s\n", d.runs(), d)
	return int(d.runs()), nil
}

// CheckRoom returns an error if the keys do not fit into memory even for one run.
func (l *Loader) CheckRoom(engine runner.EngineKind, members int) error {
	d := l.tightestDemand(engine, int64(members))
	if d.runs() > 0 {
		return nil
	}
	return fmt.Errorf("--keys: with %s, %s; %s", format.Plural(members, "etcd member", "etcd members"), d, d.advice)
}

// tightestDemand returns the memory limit that allows the fewest parallel runs. It includes per-process limits such as ulimit -d, because
// parallel trials share one process. For keys from a pipe, it also includes the size of the directory in memory.
func (l *Loader) tightestDemand(engine runner.EngineKind, members int64) demand {
	none := demand{need: 1, room: proc.UnlimitedMemory}
	if l == nil {
		return none
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.loaded == nil {
		return none
	}

	var size int64
	for key, value := range l.loaded.Values {
		size += int64(len(key) + len(value))
	}
	base := perRun + perRunByte*size
	member := perMemberByte*size + perMemberKey*int64(len(l.loaded.Values))

	total := base + members*member
	files := none
	if l.memoryDir != "" {
		total += members * perPipedByte * size
		each := filesPerMember + filesPerByte*size
		if engine == runner.Process {
			each += preallocatedPerProcess
		}
		files = demand{"space", l.memoryDir, memoryDirHint, members * each, l.memoryDirRoom}
	}

	inProcess := members
	if engine == runner.Process {
		inProcess = 1
	}
	process := base + inProcess*member

	kept := perKeptByte * size
	return slices.MinFunc([]demand{
		{"memory", "the machine", memoryHint, total, max(0, l.room.Machine-kept)},
		{"memory", "the cgroup's limit", memoryHint, total, max(0, l.room.Cgroup-kept)},
		{"memory", "ulimit -d", memoryHint, process, l.room.Data},
		{"address space", "ulimit -v", addressSpaceHint, process + inProcess*mappedPerMember, l.room.AddressSpace},
		files,
	}, func(a, b demand) int { return cmp.Compare(a.runs(), b.runs()) })
}
