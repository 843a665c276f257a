package fault_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/scenarios"
)

func TestEveryFaultHasAConstructor(t *testing.T) {
	paths, err := filepath.Glob("*.go")
	require.NoError(t, err)

	functions := map[string]bool{}
	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		require.NoError(t, err)
		for _, declaration := range file.Decls {
			if f, ok := declaration.(*ast.FuncDecl); ok && f.Recv == nil {
				functions[f.Name.Name] = true
			}
		}
	}

	for _, d := range fault.All() {
		assert.True(t, functions[d.Name], "there is no function fault.%s", d.Name)
	}
}

// inVirtualWorld calls body during a run in virtual time, with the reference manager and a cluster of one member.
func inVirtualWorld(t *testing.T, body func(w *harness.World, alpha *harness.Cluster)) *harness.Result {
	s := harness.Scenario{Name: "faults", Clusters: []harness.Spec{{Name: "alpha", Members: 1}}, Body: func(w *harness.World) {
		w.StartManager()
		body(w, w.Cluster("alpha"))
	}}
	return harness.Run(t, virtual.New(t, 1), s, scenarios.Reference(), harness.Options{Seed: 1})
}

func TestConstructorsAgreeWithParse(t *testing.T) {
	inVirtualWorld(t, func(_ *harness.World, alpha *harness.Cluster) {
		for text, f := range map[string]fault.Fault{
			"RefuseRequest(alpha, 2, Put:/a/*)":     fault.RefuseRequest(alpha, 2, "Put:/a/*"),
			"RefuseRequest(alpha, 1, create:pods)":  fault.RefuseRequest(alpha, 1, "create:pods"),
			"LoseResponse(alpha, 1, CompareAndPut)": fault.LoseResponse(alpha, 1, "CompareAndPut"),
			"StallRead(alpha, 1, Range:/a%2Cb)":     fault.StallRead(alpha, 1, "Range:/a,b"),
			"EndWatch(alpha, 1, Watch)":             fault.EndWatch(alpha, 1, "Watch"),
			"CompactWatch(alpha, 1, Watch)":         fault.CompactWatch(alpha, 1, "Watch"),
			"ChangeAfterRead(alpha, 1, Range)":      fault.ChangeAfterRead(alpha, 1, "Range"),
			"ChangeAfterReadBusy(alpha, 1, Range)":  fault.ChangeAfterReadBusy(alpha, 1, "Range"),
			"HoldWrite(alpha, 1, Delete)":           fault.HoldWrite(alpha, 1, "Delete"),
			"LoseLeaseBeforeWrite(alpha, 1, Put)":   fault.LoseLeaseBeforeWrite(alpha, 1, "Put"),
			"KillJob(alpha, 1, Put@2)":              fault.KillJob(alpha, 1, "Put@2"),
			"KillJobBefore(alpha, 1, Put)":          fault.KillJobBefore(alpha, 1, "Put"),
			"RefuseFrom(alpha, 1, RoleAdd)":         fault.RefuseFrom(alpha, 1, "RoleAdd"),
			"RefuseConnections(alpha, 2)":           fault.RefuseConnections(alpha, 2),
			"DeleteParent(alpha)":                   fault.DeleteParent(alpha),
			"DeleteAfterWrite(2, create:pods)":      fault.DeleteAfterWrite(2, "create:pods"),
			"DelayCache(2, jobs, 3s)":               fault.DelayCache(2, "jobs", 3*time.Second),
		} {
			parsed, err := fault.Parse(text)
			assert.NoError(t, err)
			assert.Equal(t, parsed, f, text)
		}
	})
}

func TestBadConstructorArgumentsFailTheInjection(t *testing.T) {
	inVirtualWorld(t, func(w *harness.World, alpha *harness.Cluster) {
		for want, f := range map[string]fault.Fault{
			`no method is called "Putt"`:   fault.RefuseRequest(alpha, 1, "Putt"),
			`no method is called ""`:       fault.EndWatch(alpha, 1, ""),
			`no method is called "create"`: fault.HoldWrite(alpha, 1, "create:pods"),
			"it cannot hit a Put":          fault.StallRead(alpha, 1, "Put"),
			`"Pod" is not a resource`:      fault.DelayCache(1, "Pod", time.Second),
		} {
			_, err := w.Begin(f)
			assert.ErrorContains(t, err, want)
		}
	})
}
