package subprocess

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

func newProgram(t *testing.T) *Program {
	r := runstate.New(t.Context(), "test", bound.Production(), 1)
	return &Program{Run: r, Recorder: r.Recorder, Log: zap.NewNop(), Workload: &cluster.Workload{}, changed: make(chan struct{})}
}

func TestWorksIgnoresEscapeSequences(t *testing.T) {
	for source, line := range map[string]string{
		"tput sgr0 in xterm":  "\x1b[1msealed\x1b(B\x1b[m block 7",
		"tput sgr0 in screen": "\x1b[1msealed\x1b[m\x0f block 7",
		"grep --color":        "\x1b[01;31m\x1b[Ksealed\x1b[m\x1b[K block 7",
		"true colour":         "\x1b[38:2::1:2:3msealed block 7\x1b[0m\r",
		"cursor":              "\x1b[?25l\x1b7sealed block 7\x1b8",
		"link":                "\x1b]0;title\asealed \x1b]8;;file:///7\x1b\\block 7\x1b]8;;\x1b\\",
		"progress bar":        "50%\r\x1b[2Ksealed block 7",
	} {
		p := newProgram(t)
		p.works = regexp.MustCompile(`^sealed block \d$`)
		p.recordWork(line)
		p.Recorder.Look(func(r *record.Record) {
			require.Len(t, r.Work, 1, source)
			require.NotContains(t, r.Work[0].Line, "x1b", source)
		})
	}
}

func TestColouredViewIsRead(t *testing.T) {
	p := newProgram(t)
	p.handleLine("\x1b(B\x1b[m" + `{"clusters": [{"cluster": "alpha", "revision": 7}]}`)
	view, _ := p.View("alpha")
	require.EqualValues(t, 7, view.Revision)
}

func TestProbeValueIgnoresEscapeSequences(t *testing.T) {
	p := newProgram(t)
	p.Workload = cluster.FromTemplates([]cluster.Template{{Key: "/a", Value: "{n}"}})
	facts, failure := p.readValues(result{output: "\x1b[01;31m\x1b[K1\x1b[m\x1b[K\n"}, "alpha")
	require.Empty(t, failure)
	require.Len(t, facts, 1)
}
