package fault

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/binaries"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/objects"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/internal/suggest"
	"github.com/stormwatch/stormwatch/internal/text"
)

// parameter is one argument of a kind of fault: how it is printed, parsed and resolved in a world.
type parameter interface {
	// usage describes the parameter in errors, with an example.
	usage() string
	print(arguments) string
	parse(text string, into *arguments) error
	resolve(w *harness.World, a arguments, into *resolvedArgs) error
	clusters(arguments) []string
}

type (
	memberParameter  struct{}
	clusterParameter struct{}
	delayParameter   struct{}
	jitterParameter  struct{}
	methodParameter  struct{}
	managerParameter struct{}
	versionParameter struct{}
	// groupParameter is the first group of members, or the second if other is set.
	groupParameter struct{ other bool }
)

// parameters maps each word that can appear in faultkind.Kind.Arguments to the parameters that it stands for.
var parameters = map[string][]parameter{
	"CLUSTER": {clusterParameter{}}, "MEMBER": {memberParameter{}}, "GROUPS": {groupParameter{}, groupParameter{other: true}},
	"MANAGER": {managerParameter{}}, "POSITION": {positionParameter{}}, "RESOURCE": {resourceParameter{}},
	"METHOD": {methodParameter{}}, "VERSION": {versionParameter{}}, "DELAY": {delayParameter{}}, "JITTER": {jitterParameter{}},
	"PATH": {pathParameter{}}, "TERMS": {termsParameter{}},
	"REQUEST": {requestParameter{request.Write | request.Swap | request.Lease | request.Snapshot, "Put", true}},
	"SWAP":    {requestParameter{request.Write | request.Swap, "CompareAndPut", true}},
	"WRITE":   {requestParameter{request.Write | request.Swap, "Delete", false}},
	"PUT":     {requestParameter{request.Write | request.Swap, "Put", false}},
	"ACCESS":  {requestParameter{request.Read | request.Write | request.Swap | request.Snapshot, "Put", false}},
	"READ":    {requestParameter{request.Read, "Range", false}}, "WATCH": {requestParameter{request.Watch, "Watch", false}},
}

func (memberParameter) usage() string            { return "a member, such as alpha/m1 or alpha/leader" }
func (memberParameter) print(a arguments) string { return a.member.String() }

func (memberParameter) parse(text string, into *arguments) (err error) {
	into.member, err = cluster.ParseRef(text)
	return err
}

func (memberParameter) resolve(w *harness.World, a arguments, into *resolvedArgs) (err error) {
	into.member, err = resolveMember(w, a.member)
	return err
}

func (memberParameter) clusters(a arguments) []string { return []string{a.member.Cluster} }

func (clusterParameter) usage() string            { return "a cluster, such as alpha" }
func (clusterParameter) print(a arguments) string { return a.cluster }

func (clusterParameter) parse(text string, into *arguments) error {
	if text == "" || strings.Contains(text, "/") {
		return fmt.Errorf("%q is not a cluster name", text)
	}
	into.cluster = text
	return nil
}

func (clusterParameter) resolve(w *harness.World, a arguments, into *resolvedArgs) error {
	c, err := w.Find(a.cluster)
	into.cluster = (*cluster.Cluster)(c)
	return err
}

func (clusterParameter) clusters(a arguments) []string { return []string{a.cluster} }

func (delayParameter) usage() string            { return "a delay, such as 250ms" }
func (delayParameter) print(a arguments) string { return a.delay.String() }

func (delayParameter) parse(word string, into *arguments) error {
	d, err := text.ParseDuration(word)
	if err != nil || d <= 0 {
		return fmt.Errorf("%q is not a valid delay: want a time above zero, such as 250ms", word)
	}
	into.delay = d
	return nil
}

func (delayParameter) resolve(_ *harness.World, a arguments, into *resolvedArgs) error {
	if a.delay <= 0 {
		return fmt.Errorf("a delay of %v: want more than zero", a.delay)
	}
	into.delay = a.delay
	return nil
}

func (delayParameter) clusters(arguments) []string { return nil }

func (jitterParameter) usage() string            { return "a jitter, such as 50ms or 0s" }
func (jitterParameter) print(a arguments) string { return a.jitter.String() }

func (jitterParameter) parse(word string, into *arguments) error {
	d, err := text.ParseDuration(word)
	if err != nil || d < 0 {
		return fmt.Errorf("%q is not a valid jitter: want a time, such as 50ms, or 0s", word)
	}
	into.jitter = d
	return nil
}

func (jitterParameter) resolve(_ *harness.World, a arguments, into *resolvedArgs) error {
	if a.jitter < 0 {
		return fmt.Errorf("a jitter of %v: want zero or more", a.jitter)
	}
	into.jitter = a.jitter
	return nil
}

func (jitterParameter) clusters(arguments) []string { return nil }

func (managerParameter) usage() string            { return "the number of a manager, such as 1 for the first" }
func (managerParameter) print(a arguments) string { return strconv.Itoa(a.manager) }

func (p managerParameter) parse(text string, into *arguments) error {
	n, err := strconv.Atoi(text)
	if err != nil {
		return fmt.Errorf("%q is not a manager number", text)
	}
	into.manager = n
	return p.check(n)
}

func (managerParameter) check(n int) error {
	if n < 1 || n > point.Managers {
		return fmt.Errorf("manager %d: want a number from 1 to %d", n, point.Managers)
	}
	return nil
}

func (p managerParameter) resolve(_ *harness.World, a arguments, into *resolvedArgs) error {
	into.manager = a.manager
	return p.check(a.manager)
}

func (managerParameter) clusters(arguments) []string { return nil }

func (methodParameter) usage() string            { return "one of etcd's gRPC methods, such as Txn" }
func (methodParameter) print(a arguments) string { return a.method }

func (methodParameter) parse(text string, into *arguments) error {
	methods := point.Methods()
	i := slices.IndexFunc(methods, func(method string) bool { return strings.EqualFold(method, text) })
	if i < 0 {
		return suggest.Unknown("method", text, methods)
	}
	into.method = methods[i]
	return nil
}

func (p methodParameter) resolve(_ *harness.World, a arguments, into *resolvedArgs) error {
	var known arguments
	if err := p.parse(a.method, &known); err != nil {
		return err
	}
	into.method = known.method
	return nil
}

func (methodParameter) clusters(arguments) []string { return nil }

func (versionParameter) usage() string            { return "a version of etcd, such as 3.6.17, or next" }
func (versionParameter) print(a arguments) string { return a.version }

func (p versionParameter) parse(text string, into *arguments) error {
	into.version = text
	return p.check(text)
}

func (versionParameter) check(version string) error {
	if version == harness.Next {
		return nil
	}
	return binaries.Check(version)
}

func (p versionParameter) resolve(_ *harness.World, a arguments, into *resolvedArgs) error {
	into.version = a.version
	return p.check(a.version)
}

func (versionParameter) clusters(arguments) []string { return nil }

func (groupParameter) usage() string { return "a group of members, such as [alpha/m1 alpha/m2]" }

func (g groupParameter) field(a *arguments) *[]harness.Ref {
	if g.other {
		return &a.others
	}
	return &a.group
}

func (g groupParameter) print(a arguments) string {
	var names []string
	for _, r := range *g.field(&a) {
		names = append(names, r.String())
	}
	return "[" + strings.Join(names, " ") + "]"
}

func (g groupParameter) parse(text string, into *arguments) error {
	inner, opened := strings.CutPrefix(text, "[")
	inner, closed := strings.CutSuffix(inner, "]")
	if !opened || !closed {
		return fmt.Errorf("%q is not a group: want members in brackets, such as [alpha/m1 alpha/m2]", text)
	}
	for word := range strings.FieldsSeq(inner) {
		r, err := cluster.ParseRef(word)
		if err != nil {
			return err
		}
		*g.field(into) = append(*g.field(into), r)
	}
	if len(*g.field(into)) == 0 {
		return errors.New("a group is empty")
	}
	return nil
}

func (g groupParameter) resolve(w *harness.World, a arguments, into *resolvedArgs) error {
	for _, r := range *g.field(&a) {
		m, err := resolveInGroup(w, r, a, into)
		if err != nil {
			return err
		}
		if g.other {
			into.others = append(into.others, m)
		} else {
			into.group = append(into.group, m)
		}
	}
	return nil
}

// resolveMember is [harness.World.Resolve], but returns the member with the methods that break it.
func resolveMember(w *harness.World, r harness.Ref) (*cluster.Member, error) {
	m, err := w.Resolve(r)
	return (*cluster.Member)(m), err
}

// resolveInGroup finds the member that the next reference r in a fault's two groups stands for. resolved holds the members found so far.
// A role stands for a member that the groups do not have otherwise, so [alpha/m2 alpha/follower] means m2 and another follower.
func resolveInGroup(w *harness.World, r harness.Ref, a arguments, resolved *resolvedArgs) (*cluster.Member, error) {
	c, err := w.Find(r.Cluster)
	if err != nil {
		return nil, err
	}
	all, err := cluster.ResolveAll((*cluster.Cluster)(c), r.Member)
	if err != nil {
		return nil, err
	}
	if !slices.Contains(cluster.Roles(), r.Member) {
		return all[0], nil
	}

	taken, refs := slices.Concat(resolved.group, resolved.others), slices.Concat(a.group, a.others)
	unused := slices.DeleteFunc(slices.Clone(all), func(m *cluster.Member) bool {
		return slices.Contains(taken, m) || slices.Contains(refs, m.Ref())
	})
	if len(unused) == 0 {
		return nil, fmt.Errorf("%s fits only %s, which the groups already have", r, strings.Join(memberNames(all), " and "))
	}
	return unused[0], nil
}

func (g groupParameter) clusters(a arguments) []string {
	var names []string
	for _, r := range *g.field(&a) {
		names = append(names, r.Cluster)
	}
	return names
}

type (
	// positionParameter selects a write of a Kubernetes controller, either by its kind or by its position within a reconcile.
	positionParameter struct{}
	resourceParameter struct{}
)

func (positionParameter) usage() string {
	return "a kind of write or its position in a reconcile, such as create:pods or 1"
}

func (positionParameter) print(a arguments) string { return cmp.Or(a.target, "1") }

func (positionParameter) parse(text string, into *arguments) error {
	kind, err := objects.ParseWriteKind(text)
	into.target = kind.String()
	return err
}

func (p positionParameter) resolve(_ *harness.World, a arguments, into *resolvedArgs) error {
	into.target = a.target
	return p.parse(a.target, &a)
}

func (positionParameter) clusters(arguments) []string { return nil }

func (resourceParameter) usage() string            { return "a Kubernetes resource, such as pods" }
func (resourceParameter) print(a arguments) string { return cmp.Or(a.target, "pods") }

func (resourceParameter) parse(text string, into *arguments) error {
	if into.target = text; !objects.IsResource(text) {
		return fmt.Errorf("%q is not a resource, which is plural and in lower case", text)
	}
	return nil
}

func (p resourceParameter) resolve(_ *harness.World, a arguments, into *resolvedArgs) error {
	into.target = a.target
	return p.parse(a.target, &a)
}

func (resourceParameter) clusters(arguments) []string { return nil }
