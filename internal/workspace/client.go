package workspace

import (
	"cmp"
	"slices"
	"strings"
)

// EtcdClient is the path of the module with etcd's client.
const EtcdClient = "go.etcd.io/etcd/client/v3"

// DescribeClient says which etcd client was tested, and which one the user's modules ship. verbose adds the other modules that differ.
func DescribeClient(tested string, dependencies []Dependency, verbose bool) string {
	var ships, others []string
	for _, d := range dependencies {
		encloses := func(other Dependency) bool { return strings.HasPrefix(d.Of, other.Of+"/") }
		isAdapter := d.Of == dependencies[len(dependencies)-1].Of && slices.ContainsFunc(dependencies, encloses)
		isSame := d.Wanted == d.Built
		switch {
		case isAdapter && isSame:
		case d.Path == EtcdClient:
			ships = append(ships, d.Of+" ships "+strings.TrimPrefix(d.Wanted, "v"))
		case verbose && !isSame:
			others = append(others, d.String())
		}
	}

	const unknown = "your service's version is unknown, since its go.mod is not here or the adapter imports none of its code"
	line := "judged with etcd's client " + tested + "; " + cmp.Or(strings.Join(ships, ", "), unknown)
	if others != nil {
		slices.Sort(others)
		line += "; this build also has " + strings.Join(slices.Compact(others), ", ")
	}
	return line
}
