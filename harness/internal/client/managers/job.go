package managers

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/internal/redact"
)

const jobHint = "\nIf it is meant to do its work and exit, add --job"

// mayBeJob reports whether a program that has exited did so as a job would.
func (p *programClient) mayBeJob() bool {
	return !p.program.Exec.Kubernetes && p.program.Process().Succeeded()
}

// Job is a program that does its work and exits. It is never ready and is not supervised: the caller launches it, and judges its exit.
type Job struct{ *programClient }

// Job returns the first manager, which must be a job that is not closed.
func (g *Group) Job() Job { return g.First().client.(Job) }

func (j Job) start() ([]*cluster.Cluster, error) { return j.clusters, j.firstApply(j.clusters) }

// Launch starts a process of the job, and does not wait for it. All processes have the same folder.
func (j Job) Launch() error {
	targets, err := j.targets(j.clusters)
	if err != nil {
		return err
	}

	_, err = j.program.Launch(j.run.Context, targets)
	return err
}

// PrepareCheck makes the job's folder and files, and starts no process.
func (j Job) PrepareCheck() error {
	targets, err := j.targets(j.clusters)
	if err != nil {
		return err
	}

	return j.program.PrepareCheck(targets)
}

// HasExited reports whether the job's process and all of its children are gone.
func (j Job) HasExited() bool { return j.hasExited() }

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
	j.program.Process().Pause() // a script must not see its child die, and go on
	j.program.Kill()
	j.run.Note("the job was killed")
	return JobExit{Killed: true}
}

// End kills the job unless it has exited, and returns how it has ended. The runtime faults in survived do not count as a crash.
func (j Job) End(survived []string) JobExit {
	hung := !j.hasExited()
	j.program.Kill()
	if hung {
		j.run.Note("the job has not exited, and was killed")
		return JobExit{Hung: true, Description: j.program.Describe("it was killed")}
	}

	process := j.program.Process()
	j.run.Note("the job has ended: %s", process.ExitStatus())

	exit := JobExit{Succeeded: process.Succeeded(), Description: j.program.DescribeExit(), LastLines: j.program.LastLines(3)}
	exit.Status = process.ExitStatus()
	for line := range strings.SplitSeq(exit.Description, "\n") {
		if runtimeFault.MatchString(line) {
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
	for _, c := range j.clusters {
		if len(queryLog(j.Manager, c, (*delivery.Log).DialedMembers)) > 0 {
			names = append(names, c.Name())
		}
	}

	return names
}

// Secrets finds the job's secrets.
func (j Job) Secrets() redact.Secrets { return j.program.Secrets() }

// LongestTTL returns the longest TTL of the job's leases, among those that a run can wait for.
func (j Job) LongestTTL() (longest time.Duration) {
	for _, c := range j.clusters {
		for _, l := range cluster.Requests(c).Leases() {
			if l.TTL <= delivery.MaxLease {
				longest = max(longest, l.TTL)
			}
		}
	}

	return longest
}
