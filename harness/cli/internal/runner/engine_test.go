package runner

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/version"
)

func TestEngineTextParsesBack(t *testing.T) {
	for text, want := range map[string]Engine{
		"virtual":                 {Kind: Virtual},
		"embedded":                {Kind: Embedded},
		"process 3.5.21":          {Kind: Process, Version: "3.5.21"},
		"process /my etcd,s/etcd": {Kind: Process, Binary: "/my etcd,s/etcd"},
	} {
		got, err := ParseEngines(text)
		require.NoError(t, err)
		require.Equal(t, []Engine{want}, got)
		require.Equal(t, text, want.String())
	}
}

func TestParseEnginesExpandsShortForms(t *testing.T) {
	for text, want := range map[string][]Engine{
		"all":                   {{Kind: Virtual}, {Kind: Embedded}},
		"both":                  {{Kind: Virtual}, {Kind: Embedded}},
		"process":               {{Kind: Process, Version: version.Version}},
		"process 3.5.21,3.6.17": {{Kind: Process, Version: "3.5.21"}, {Kind: Process, Version: "3.6.17"}},
	} {
		got, err := ParseEngines(text)
		require.NoError(t, err)
		require.Equal(t, want, got, text)
	}
	_, err := ParseEngines("virtual 3.5.21")
	require.EqualError(t, err, `no engine is called "virtual 3.5.21"; there are virtual, embedded, process and all`)
}

// In a container, GOMAXPROCS reflects the container's CPU limit, so the number of parallel runs must follow GOMAXPROCS and not NumCPU.
func TestParallelRunsFollowGOMAXPROCS(t *testing.T) {
	has := runtime.NumCPU() + 1
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(has))
	for kind, want := range map[EngineKind]int{Virtual: has, Embedded: embeddedRunsPerCPU * has, Process: has} {
		require.Equal(t, want, Engine{Kind: kind}.Parallelism(), kind)
	}
}
