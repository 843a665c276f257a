package gotest

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// arguments is a command line, with the flags taken out that the wrapper must act on.
type arguments struct {
	dir                 string // -C, or the current folder; absolute
	clone, overlay, mod string
	cover               bool
	repeated            []string // those flags again, and the modes, for a command that repeats a test
	rest                []string
}

var (
	coverFlagRE = regexp.MustCompile(`^--?cover(mode|pkg|profile)?$`)
	// modeFlagRE matches the switches that decide whether a test fails, or which build it needs.
	modeFlagRE = regexp.MustCompile(`^--?(race|msan|asan|short|trimpath)$`)
)

func parseArguments(args []string) (a arguments, err error) {
	flags := map[string]*string{"C": &a.dir, "clone": &a.clone, "overlay": &a.overlay, "mod": &a.mod, "ldflags": new(string)}
	for i := 0; i < len(args); i++ {
		flag, value, hasValue := strings.Cut(args[i], "=")
		if flag == "-args" || flag == "--args" || flag == "--" {
			a.rest = append(a.rest, args[i:]...)
			break
		}
		if coverFlagRE.MatchString(flag) {
			a.cover = value != "false"
		}
		if modeFlagRE.MatchString(flag) {
			a.repeated = append(a.repeated, args[i])
		}
		target := flags[strings.TrimLeft(flag, "-")]
		if target == nil || !strings.HasPrefix(flag, "-") {
			a.rest = append(a.rest, args[i])
			continue
		}

		if !hasValue {
			i++
			if i == len(args) {
				return a, fmt.Errorf("%s needs a value", flag)
			}
			value = args[i]
		}
		*target = value
		a.repeated = append(a.repeated, flag, value)
		if target == flags["ldflags"] { // with -trimpath, the test cannot find it in its build information
			a.rest = append(a.rest, flag, value)
		}
	}

	if !slices.Contains([]string{"", "mod", "readonly", "vendor"}, a.mod) {
		return a, fmt.Errorf("-mod is %q: want mod, readonly or vendor", a.mod)
	}
	a.dir, err = filepath.Abs(a.dir)
	return a, err
}
