package subprocess

import "time"

// description is the underlying type of harness.Exec, which this package cannot import. A call of [ExecOf] compiles only if the two structs
// have the same fields in the same order.
type description[Workload, Limits any] = struct {
	Name            string
	Command         string
	Env, Files      map[string]string
	Dir             string
	View, Ask       string
	Probe           string
	Leads           string
	Works           string
	Check           string
	Workloads       []*Workload `json:"-"`
	Kinds           []string
	Poll            time.Duration
	OneEndpoint     bool
	HAProxy         bool
	Within          Limits
	Ready, End      time.Duration
	Restart         bool
	Kubernetes      bool
	APIServer, CRDs string
	AnyReplica      []string
	Setup           string
	Job             bool
}

// ExecOf copies those fields of a harness.Exec that are needed to run the program.
func ExecOf[Workload, Limits any](d description[Workload, Limits]) Exec {
	return Exec{
		Command:    d.Command,
		Dir:        d.Dir,
		View:       d.View,
		Ask:        d.Ask,
		Probe:      d.Probe,
		Leads:      d.Leads,
		Works:      d.Works,
		Check:      d.Check,
		Env:        d.Env,
		Files:      d.Files,
		Ready:      d.Ready,
		End:        d.End,
		Restart:    d.Restart,
		HAProxy:    d.HAProxy,
		Kubernetes: d.Kubernetes,
		APIServer:  d.APIServer,
		CRDs:       d.CRDs,
		AnyReplica: d.AnyReplica,
		Setup:      d.Setup,
		Job:        d.Job,
	}
}
