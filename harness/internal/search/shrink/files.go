package shrink

import (
	"bytes"
	_ "embed"
	"fmt"
	"go/build"
	"go/format"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"text/template"
	"unicode"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/internal/atomicfile"
	"github.com/stormwatch/stormwatch/internal/workspace"
)

// annotate adds the settings of the failed run and a description of the failure to s, so that s can be saved as a standalone file.
func (f Found) annotate(s schedule.Schedule) schedule.Schedule {
	r := f.Result
	s.Run = schedule.Run{Manager: r.Manager, Workload: r.Workload, Seed: r.Seed, ZeroSeed: r.Seed == 0, Fails: f.Check}
	s.About = []string{f.Check + " fails: " + f.evidence()}
	if f.Cause.Text != "" {
		s.About = append(s.About, f.Cause.Text)
	}
	return s
}

// Unshrunk returns the failure v of a run, with the run's whole schedule, so that it can be written like a shrunk failure.
func Unshrunk(s schedule.Schedule, r *harness.Result, v record.Verdict) Found {
	f := Found{Check: v.Check, Finding: v.Finding, Result: r}
	f.match = func(other record.Verdict) bool { return other.Evidence == v.Evidence }
	f.Schedule = f.annotate(s)
	return f
}

// evidence returns the first line of the evidence, cleaned up for use in a comment.
func (f Found) evidence() string {
	first, _, _ := strings.Cut(strings.ToValidUTF8(f.Verdict().Evidence, "?"), "\n")
	return strings.Join(strings.FieldsFunc(first, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }), " ")
}

var unsafeNameChars = regexp.MustCompile(`[^a-z0-9]+`)

// baseName returns the base name of the failure's files: check, manager and seed.
func (f Found) baseName() string {
	name := strings.ToLower(fmt.Sprintf("%s-%s-%d", f.Check, f.Result.Manager, f.Result.Seed))
	return strings.Trim(unsafeNameChars.ReplaceAllString(name, "-"), "-")
}

//go:embed test.go.tmpl
var testText string

var testTemplate = template.Must(template.New("test").Parse(testText))

// GoTest returns the source of a Go test that reruns the schedule. The user has to fill in the candidate, which is the manager to test.
func (f Found) GoTest() []byte { return f.goTest("schedules", f.baseName()) }

// goTest implements [Found.GoTest]. pkg is the Go package that the test belongs to, and base is the base name of the failure's files.
func (f Found) goTest(pkg, base string) []byte {
	engine, etcd, _ := strings.Cut(f.Result.Engine, " ")
	call := map[string]string{
		"virtual":  fmt.Sprintf("virtual.New(t, %d)", f.Result.Seed),
		"embedded": "embedded.Engine{}",
		"process":  fmt.Sprintf("process.New(t, %q)", etcd),
	}[engine]
	if filepath.IsAbs(etcd) {
		call = fmt.Sprintf("process.Engine{Binary: %q}", etcd)
	}
	name := ""
	for word := range strings.SplitSeq(f.baseName(), "-") {
		name += strings.ToUpper(word[:1]) + word[1:]
	}
	name += strings.ReplaceAll(strings.TrimPrefix(base, f.baseName()), "-", "_")
	run := f.Schedule
	run.About, run.Run = nil, schedule.Run{}
	rawString := strings.ReplaceAll(run.String(), "`", "` + \"`\" + `")
	var text bytes.Buffer
	if err := testTemplate.Execute(&text, map[string]any{
		"Of": pkg, "Name": name, "Slug": base, "About": f.Schedule.About, "Schedule": rawString,
		"Manager": f.Result.Manager, "Workload": f.Result.Workload, "Seed": f.Result.Seed, "Package": engine, "Engine": call,
	}); err != nil {
		return fmt.Appendf(nil, "// no test could be made: %v\n", err)
	}
	formatted, err := format.Source(text.Bytes())
	if err != nil {
		return text.Bytes()
	}
	return formatted
}

// Write writes the schedule and the Go test into a directory, creating it if needed, and returns the name of the schedule's file. If
// either file exists with other content, such as a test that the user has completed, it stays, and the new files get a number.
//
// A command that runs in the folder of stormwatch init writes no Go test, because that test could not reach the adapter in package main.
func (f Found) Write(dir string) (file string, err error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	pkg := "schedules"
	// A directory can hold only one package, so use the name of any package that is already there.
	if existing, _ := build.ImportDir(dir, 0); existing.Name != "" {
		pkg = existing.Name
	}
	text := []byte(f.Schedule.String())
	writesTest := !workspace.Folder{Dir: "."}.IsFromInit()
	for base, n := f.baseName(), 2; ; base, n = fmt.Sprintf("%s-%d", f.baseName(), n), n+1 {
		file = filepath.Join(dir, base+".txt")
		testFile, test := filepath.Join(dir, strings.ReplaceAll(base, "-", "_")+"_test.go"), f.goTest(pkg, base)
		if atomicfile.Differs(file, text) || writesTest && atomicfile.Differs(testFile, test) {
			continue
		}
		if err := atomicfile.WriteFile(file, text); err != nil || !writesTest {
			return file, err
		}
		return file, atomicfile.WriteFile(testFile, test)
	}
}
