//go:build unix

package subprocess

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/apiserver"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func alphaAs(endpoint, user string) []cluster.Target {
	return []cluster.Target{{Cluster: "alpha", Config: clientv3.Config{Endpoints: []string{endpoint}, Username: user}}}
}

// prepared returns a program that is ready to start: its files are written, and the placeholder {alpha} stands for the endpoint "own".
func prepared(t *testing.T, e Exec) *Program {
	r := runstate.New(t.Context(), "test", bound.Outside(), 1)
	t.Cleanup(r.End)
	r.ProgramsDir = programsDir(t)
	p := &Program{Exec: e, Run: r, Recorder: r.Recorder, Number: 1, secrets: e.Secrets(), targets: alphaAs("own", "")}
	_, err := p.prepare(p.targets)
	require.NoError(t, err)
	return p
}

func runCheck(t *testing.T, p *Program) CheckResult {
	c, err := p.NewChecker(alphaAs("control", "user"))
	require.NoError(t, err)
	defer c.Close()
	return c.Run(t.Context())
}

func TestCheckNeverGetsTheProgramsEndpoints(t *testing.T) {
	p := prepared(t, Exec{
		Command: "app {alpha} {alpha.user}", Check: "echo {alpha} {alpha.user} $ETCD; {dir}/verify; cat $CONFIG {dir}/state; false",
		Env:   map[string]string{"ETCD": "{alpha}", "CONFIG": "{dir}/conf/app"},
		Files: map[string]string{"verify": "#!/bin/sh\necho {alpha}; cat {dir}/conf/app", "conf/app": "at={alpha}\n", "state": "{alpha}"},
	})
	require.NoError(t, os.WriteFile(filepath.Join(p.instance.dir, "state"), []byte("changed"), 0o600))
	require.Equal(t, CheckResult{Failure: "exit status 1: control user control control at=control at=control changed"}, runCheck(t, p))
	own, err := os.ReadFile(filepath.Join(p.instance.dir, "conf/app"))
	require.NoError(t, err)
	require.Equal(t, "at=own\n", string(own))
}

func TestCheckReachesItsEndpointsWithoutProxy(t *testing.T) {
	env := map[string]string{"http_proxy": "http://proxy.invalid", "no_proxy": "own"}
	p := prepared(t, Exec{Command: "app {alpha}", Check: "echo $no_proxy; false", Env: env})
	c, err := p.NewChecker(alphaAs("http://[::1]:2379", ""))
	require.NoError(t, err)
	defer c.Close()

	require.Regexp(t, `own,127\.0\.0\.1,.*,::1$`, c.Run(t.Context()).Failure)
}

func TestControllersCheckGetsTheWorkContext(t *testing.T) {
	p := prepared(t, Exec{Command: "app", Kubernetes: true, Check: "echo {kubeconfig} $KUBECONFIG; false"})
	p.Server, p.env = &apiserver.Server{WorkKubeconfig: "/work"}, []string{"KUBECONFIG=/controller"}
	require.Equal(t, "exit status 1: /work /work", runCheck(t, p).Failure)
}

func TestCheckMayTakeLongerThanAProbe(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()

	p := prepared(t, Exec{Command: "app {alpha}", Check: "sleep 2.1"})
	require.Equal(t, CheckResult{}, runCheck(t, p))
}

func TestCheckEndsWithTheRun(t *testing.T) {
	p := prepared(t, Exec{Command: "app {alpha}", Check: "sleep 100"})
	time.AfterFunc(time.Millisecond, func() { p.Run.Invalidate(errors.New("interrupted")) })

	require.Equal(t, CheckResult{Failure: "context canceled", Unfinished: true}, runCheck(t, p))
}

func TestCheckResultIsClassifiedAndMasked(t *testing.T) {
	for check, want := range map[string]CheckResult{
		"echo fine":                 {},
		"echo $API_TOKEN; exit 3":   {Failure: "exit status 3: ***"},
		"no-such-command 2>&-":      {Failure: "exit status 127", Broken: true},
		"echo half; kill -KILL $$ ": {Failure: "signal: killed: half", Unfinished: true},
	} {
		p := prepared(t, Exec{Command: "app {alpha}", Check: check, Env: map[string]string{"API_TOKEN": "hunter2222"}})
		require.Equal(t, want, runCheck(t, p), check)
	}
}

func TestCheckThatCannotReachItsClusterIsSkipped(t *testing.T) {
	for want, e := range map[string]Exec{
		"it names {beta}":            {Command: "app {alpha}", Check: "verify {beta.hosts} | awk '{print}'"},
		"alpha requires credentials": {Command: "app", Check: "verify {alpha}"},
	} {
		_, err := prepared(t, e).NewChecker(alphaAs("control", "user"))
		require.ErrorAs(t, err, new(runstate.SkipError))
		require.ErrorContains(t, err, want)
	}
}

func TestBlankCheckIsRejected(t *testing.T) {
	require.ErrorContains(t, Exec{Check: " "}.Validate(), "--check: want a command")
}
