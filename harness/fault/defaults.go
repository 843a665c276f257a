package fault

import (
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness"
)

// Where is what a fault targets. It is meant for tools that offer a choice of faults.
type Where string

// A fault is on a member, on a whole cluster, or between a member and the rest of its cluster.
const (
	OnMember  Where = "member"
	OnCluster Where = "cluster"
	Between   Where = "groups"
)

// The arguments that [Usual] chooses. The delay is noticeable, but too short to trigger a timeout in etcd or a manager.
const (
	defaultDelay   = 300 * time.Millisecond
	defaultJitter  = 100 * time.Millisecond
	defaultMethod  = "Range"
	defaultManager = 1
	defaultVersion = "3.6.17"
	defaultPath    = "example.com/shop/skip-progress"
	defaultTerms   = "return(true)"
)

// Usual returns the named fault with default arguments. It targets the member on, or that member's cluster. For a fault between two groups,
// on is the first group and others is the second; all other faults ignore others. Usual returns an error if the name is unknown, or if the
// fault needs a second group and others is empty.
func Usual(name string, on harness.Ref, others []harness.Ref) (Fault, error) {
	k, err := findKind(name)
	if err != nil {
		return Fault{}, err
	}
	return Parse(k.print(arguments{
		member: on, cluster: on.Cluster, group: []harness.Ref{on}, others: others,
		manager: defaultManager, delay: defaultDelay, jitter: defaultJitter, method: defaultMethod, version: defaultVersion,
		path: defaultPath, terms: defaultTerms,
	}))
}

// target returns what faults of this kind target.
func (k *kind) target() Where {
	switch {
	case strings.Contains(k.Arguments, "MEMBER"):
		return OnMember
	case strings.Contains(k.Arguments, "GROUPS"):
		return Between
	}
	return OnCluster
}
