package fault

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

var anyFailpoint = define("Failpoint", "a failpoint of a member, or in the client's own Go code, is switched on",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		if on.member != nil {
			return planMemberPoint(w, on)
		}
		return harness.Plan{Do: func(context.Context) (func(context.Context) error, error) {
			restore, err := point.EnableInClient(on.path, on.terms)
			if err != nil {
				return nil, err
			}
			return func(context.Context) error { return restore() }, nil
		}}, nil
	})

// Failpoint enables a failpoint of github.com/pingcap/failpoint, with terms such as "return(true)". Healing restores the terms that the
// failpoint had before.
//
// A path of the form stormwatch/CLUSTER/MEMBER/POINT names a failpoint of a member of c, in this run only. MEMBER may be a role. Package
// point describes these failpoints and their terms. If the terms can fail a write at wal-save, the fault blocks and heals as [FailDisk]
// does.
//
// Any other path names a failpoint in the manager's own code, which must run in this process. If no code evaluates the failpoint while it
// is enabled, the run is not judged, unless it fails. Such a failpoint is enabled for the whole process, but the checks count it as a fault
// on c alone. So inject it once for each cluster that it affects.
func Failpoint(c *harness.Cluster, path, terms string) Fault {
	member, _ := splitMemberPath(path)
	return Fault{anyFailpoint, arguments{cluster: c.Name(), member: member, path: path, terms: terms}}
}

type (
	pathParameter  struct{}
	termsParameter struct{}
)

// term matches a failpoint term that is off or returns a value. The harness validates terms itself, because the failpoint library accepts
// some misspelled terms, and then panics when they are evaluated.
const term = `(\d{1,9}(\.\d{1,9})?%|\d{1,9}\*)*(off|return(\((true|false|0|-?[1-9]\d{0,17}|"[^"\\\pC]*")?\))?)`

var (
	termsPattern = regexp.MustCompile(`^` + term + `(->` + term + `)*$`)
	pathPattern  = regexp.MustCompile(`^[^\\\pC]+$`)

	// Spaces, #, commas and semicolons are separators in fault expressions and schedules, so they are escaped in paths and terms.
	escaper   = strings.NewReplacer(" ", `\x20`, "#", `\x23`, ",", `\x2c`, ";", `\x3b`)
	unescaper = strings.NewReplacer(`\x20`, " ", `\x23`, "#", `\x2c`, ",", `\x3b`, ";")
)

func (pathParameter) usage() string            { return "a failpoint, such as " + defaultPath }
func (pathParameter) print(a arguments) string { return escaper.Replace(a.path) }

func (p pathParameter) parse(text string, into *arguments) error {
	into.path = unescaper.Replace(text)
	into.member, _ = splitMemberPath(into.path)
	return p.check(into.path)
}

func (pathParameter) check(path string) error {
	if !pathPattern.MatchString(path) {
		return fmt.Errorf("%q is not the path of a failpoint, which is its package's import path, a slash and its name", path)
	}
	return nil
}

func (p pathParameter) resolve(_ *harness.World, a arguments, into *resolvedArgs) error {
	into.path = a.path
	return p.check(a.path)
}

func (pathParameter) clusters(arguments) []string { return nil }

func (termsParameter) usage() string            { return "terms, such as " + defaultTerms }
func (termsParameter) print(a arguments) string { return escaper.Replace(a.terms) }

func (p termsParameter) parse(text string, into *arguments) error {
	into.terms = unescaper.Replace(text)
	if isMemberPath(into.path) {
		return nil // Parse validates a member's terms later, together with the path
	}
	return p.check(into.terms)
}

func (termsParameter) check(terms string) error {
	if !termsPattern.MatchString(terms) {
		return fmt.Errorf(`invalid terms %#q: a term is return, return(true), return(17), return("text") or off, optionally after a `+
			`probability (30%%) or a count (2*), and -> joins terms; sleep, pause and panic are not allowed`, terms)
	}
	return nil
}

func (p termsParameter) resolve(w *harness.World, a arguments, into *resolvedArgs) error {
	into.terms = a.terms
	if isMemberPath(a.path) {
		return resolveMemberPath(w, a, into)
	}
	return p.check(a.terms)
}

func (termsParameter) clusters(arguments) []string { return nil }
