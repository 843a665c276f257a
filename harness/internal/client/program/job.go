package program

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/client/subprocess"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/internal/redact"
)

// Job is a program that does its work and exits. The harness neither waits for it to become ready nor restarts it: the caller launches it
// and judges its exit.
type Job struct{ *programClient }

// JobOf returns the client of the group's first manager. That manager must be a job, and must not have been closed.
func JobOf(g *managers.Group) Job { return g.First().Client().(Job) }

func (j Job) Start() ([]*cluster.Cluster, error) { return j.Clusters, j.FirstApply(j.Clusters) }

// Launch starts a process of the job, and does not wait for it. Every launch uses the same {dir} folder.
func (j Job) Launch() error {
	targets, err := j.Targets(j.Clusters)
	if err != nil {
		return err
	}

	_, err = j.Program.Launch(j.run.Context, targets)
	return err
}

// PrepareCheck creates the job's folder and files without starting the job, so that the user's --check command can run.
func (j Job) PrepareCheck() error {
	targets, err := j.Targets(j.Clusters)
	if err != nil {
		return err
	}

	return j.Program.PrepareCheck(targets)
}

// JobExit describes how a process of a job ended. Secrets have been removed from its strings.
type JobExit struct {
	// Hung means that the job did not exit in time. Crashed means that it failed with a runtime error, such as a nil dereference. Killed
	// means that the harness killed it as the trial's fault.
	Succeeded, Hung, Crashed, Killed bool
	// Status is the exit status, if the job exited by itself.
	Status string
	// Description describes how the job ended, and quotes its output. LastLines are the end of that output.
	Description string
	LastLines   []string
	// RuntimeFaults are the lines of Description that match [subprocess.RuntimeFault].
	RuntimeFaults []string
}

// fatalSignal matches the exit status of a process that has aborted or trapped, or what a shell or Go prints about one.
var fatalSignal = regexp.MustCompile(`^signal: (abort|bus error|illegal instruction|floating point exception|trace/)|` +
	`(?m:^(.*: line \d+: +\d+ Aborted|Aborted \(core dumped\)|SIGABRT: abort))`)

// Kill kills the job and its children, as a fault.
func (j Job) Kill() JobExit {
	// Pause all processes first. Otherwise a shell script could see its child die and run its next command.
	j.Program.Process().Pause()
	j.Program.Kill()
	j.run.Note("the job was killed")
	return JobExit{Killed: true}
}

// End kills the job if it is still running, and returns how it ended. survived lists output lines with runtime errors that the job is known
// to survive, which do not count as a crash.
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
		if subprocess.RuntimeFault.MatchString(line) {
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

// Secrets returns the secrets that must be hidden in the job's output.
func (j Job) Secrets() redact.Secrets { return j.Program.Secrets() }

// LongestTTL returns the longest TTL of the job's leases. It ignores TTLs above [delivery.MaxLease], which are too long to wait for.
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
