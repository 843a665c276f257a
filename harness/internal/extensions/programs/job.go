package programs

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/extensions/programs/program"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/internal/redact"
)

// Job is a program that does its work and exits. It is never ready and is not supervised: the caller launches it, and judges its exit.
type Job struct{ *programClient }

// JobOf returns the first manager, which must be a job that is not closed.
func JobOf(g *managers.Group) Job { return g.First().Client().(Job) }

func (j Job) Start() ([]*cluster.Cluster, error) { return j.Clusters, j.FirstApply(j.Clusters) }

// Launch starts a process of the job, and does not wait for it. All processes have the same folder.
func (j Job) Launch() error {
	targets, err := j.Targets(j.Clusters)
	if err != nil {
		return err
	}

	_, err = j.Program.Launch(j.run.Context, targets)
	return err
}

// PrepareCheck makes the job's folder and files, and starts no process.
func (j Job) PrepareCheck() error {
	targets, err := j.Targets(j.Clusters)
	if err != nil {
		return err
	}

	return j.Program.PrepareCheck(targets)
}

// JobExit is how a process of a job has ended. Its texts have no secrets.
type JobExit struct {
	// Hung means that its time ran out, Crashed that it failed with a runtime fault, and Killed that the trial's fault has ended it.
	Succeeded, Hung, Crashed, Killed bool
	// Status is its exit status, if it has exited by itself.
	Status string
	// Description says how it has ended, and quotes its output. LastLines are the end of that output.
	Description string
	LastLines   []string
	// RuntimeFaults are the lines of Description that report one.
	RuntimeFaults []string
}

// fatalSignal matches the exit status of a process that has aborted or trapped, or what a shell or Go prints about one.
var fatalSignal = regexp.MustCompile(`^signal: (abort|bus error|illegal instruction|floating point exception|trace/)|` +
	`(?m:^(.*: line \d+: +\d+ Aborted|Aborted \(core dumped\)|SIGABRT: abort))`)

// Kill kills the job and its children, as a fault.
func (j Job) Kill() JobExit {
	j.Program.Process().Pause() // a script must not see its child die, and go on
	j.Program.Kill()
	j.run.Note("the job was killed")
	return JobExit{Killed: true}
}

// End kills the job unless it has exited, and returns how it has ended. The runtime faults in survived do not count as a crash.
func (j Job) End(survived []string) JobExit {
	hung := !j.HasExited()
	j.Program.Kill()
	if hung {
		j.run.Note("the job has not exited, and was killed")
		return JobExit{Hung: true, Description: j.Program.Describe("it was killed")}
	}

	process := j.Program.Process()
	j.run.Note("the job has ended: %s", process.ExitStatus())

	exit := JobExit{Succeeded: process.Succeeded(), Description: j.Program.DescribeExit(), LastLines: j.Program.LastLines(3)}
	exit.Status = process.ExitStatus()
	for line := range strings.SplitSeq(exit.Description, "\n") {
		if program.RuntimeFault.MatchString(line) {
			exit.RuntimeFaults = append(exit.RuntimeFaults, line)
		}
	}

	isNew := func(line string) bool { return !slices.Contains(survived, line) }
	if !exit.Succeeded {
		exit.Crashed = slices.ContainsFunc(exit.RuntimeFaults, isNew) || fatalSignal.MatchString(exit.Description)
	}
	return exit
}

// DialedClusters returns the clusters that the job has connected to.
func (j Job) DialedClusters() (names []string) {
	for _, c := range j.Clusters {
		if len(managers.QueryLog(j.Manager, c, (*delivery.Log).DialedMembers)) > 0 {
			names = append(names, c.Name())
		}
	}

	return names
}

// Secrets finds the job's secrets.
func (j Job) Secrets() redact.Secrets { return j.Program.Secrets() }

// LongestTTL returns the longest TTL of the job's leases, among those that a run can wait for.
func (j Job) LongestTTL() (longest time.Duration) {
	for _, c := range j.Clusters {
		for _, l := range cluster.Requests(c).Leases() {
			if l.TTL <= delivery.MaxLease {
				longest = max(longest, l.TTL)
			}
		}
	}

	return longest
}
