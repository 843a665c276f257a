package runner

import (
	"bytes"
	"context"
	"debug/buildinfo"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"

	"github.com/stormwatch/stormwatch/internal/workspace"
)

// GoRunPath matches the path of a binary that go run started: a temporary directory the first time, the build cache later.
var GoRunPath = regexp.MustCompile(`[/\\]go-build\d+[/\\]b\d+[/\\]|[/\\][0-9a-f]{2}[/\\][0-9a-f]{64}-d[/\\]`)

var errOtherSources = errors.New("the sources or the commit here differ from those of this program, so it tests the code that it was " +
	"built with; to test the code here, build it again")

// checkSources returns an error unless the sources give exactly the executable b.original. An executable does not list its source files,
// but Go's builds are reproducible, so checkSources repeats the build in the directory work. With unchanged sources, the go command finds
// the result in its cache.
func (b replayBuild) checkSources(ctx context.Context, work string) error {
	original, err := os.ReadFile(b.original)
	if err != nil {
		return err
	}
	info, err := buildinfo.Read(bytes.NewReader(original))
	if err != nil {
		return err
	}
	program := workspace.Program{Flags: []string{"-tags=" + b.tags}}
	addSettings(&program, info)
	addVersionStamp(&program, info)
	goCmd := b.goCmd
	goCmd.Env = slices.Concat(goCmd.Env, program.Env, []string{"GOTMPDIR=" + work})

	path := filepath.Join(work, "plain")
	if GoRunPath.MatchString(b.original) {
		// Only go run builds as go run does. With these flags it keeps the executable, and prints its path instead of starting it.
		path, err = goCmd.Run(ctx, slices.Concat([]string{"run", "-work", "-exec=echo"}, program.Flags, []string{b.main})...)
	} else if err = os.WriteFile(path, original, 0o700); err == nil { // go build does not link again if its output is up to date
		_, err = goCmd.Run(ctx, slices.Concat([]string{"build", "-v", "-o=" + path}, program.Flags, []string{b.main})...)
	}
	if err != nil {
		return err
	}

	rebuilt, err := os.ReadFile(path)
	if err == nil && !bytes.Equal(rebuilt, original) {
		return errOtherSources
	}
	return err
}

// addVersionStamp makes the go command describe the repository in p's executable as it has done in the build of info, as long as the commit
// is the same. Go calls a repository modified as soon as it has an untracked file, such as a saved schedule. That must not count as a
// change, and an untracked Go file changes the executable anyway.
func addVersionStamp(p *workspace.Program, info *debug.BuildInfo) {
	i := slices.IndexFunc(info.Settings, func(s debug.BuildSetting) bool { return s.Key == "vcs.modified" })
	switch {
	case i < 0:
		p.Flags = append(p.Flags, "-buildvcs=false")
	case info.Settings[i].Value == "false":
		p.Env = append(p.Env, "GIT_CONFIG_PARAMETERS='status.showUntrackedFiles=no'")
	}
}
