package managers

import (
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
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

// HasExited reports whether the job's process and all of its children are gone.
func (j Job) HasExited() bool { return j.hasExited() }

// JobExit is how a process of a job has ended. Its texts have no secrets.
type JobExit struct {
	// Hung means that it was killed, and Crashed that it failed with a runtime fault.
	Succeeded, Hung, Crashed bool
	// Description says how it has ended, and quotes its output. LastLines are the end of that output.
	Description string
	LastLines   []string
}

// Failed reports whether the job has given up with a status other than 0.
func (e JobExit) Failed() bool { return !e.Succeeded && !e.Hung && !e.Crashed }

// End kills the job unless it has exited, and returns how it has ended.
func (j Job) End() JobExit {
	hung := !j.hasExited()
	j.program.Kill()
	if hung {
		j.run.Note("the job has not exited, and was killed")
		return JobExit{Hung: true, Description: j.program.Describe("it was killed")}
	}

	process := j.program.Process()
	j.run.Note("the job has ended: %s", process.ExitStatus())

	exit := JobExit{Succeeded: process.Succeeded(), Description: j.program.DescribeExit(), LastLines: j.program.LastLines(3)}
	exit.Crashed = !exit.Succeeded && runtimeFault.MatchString(exit.Description)
	return exit
}

// Traffic returns what the job has sent so far.
func (j Job) Traffic() (t trial.JobTraffic) {
	t.Counts = map[trial.Site]int{}
	for _, c := range j.clusters {
		if len(queryLog(j.Manager, c, (*delivery.Log).DialedMembers)) > 0 {
			t.Clusters = append(t.Clusters, c.Name())
		}

		for _, s := range cluster.Requests(c).Stats() {
			site := trial.Site{Cluster: c.Name(), Manager: s.Manager, Kind: s.Kind, Startup: true}
			t.Sites = append(t.Sites, site)
			t.Counts[site] = s.Count
		}
	}

	return t
}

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
