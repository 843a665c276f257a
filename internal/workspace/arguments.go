package workspace

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// arguments is a parsed go test command line. The flags that this package acts on have their own fields, and the others are in rest.
type arguments struct {
	dir                 string // -C, or the current folder; absolute
	clone, overlay, mod string
	cover               bool
	// repeated has the flags that a command needs in order to rerun a failed test.
	repeated []string
	rest     []string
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
		// Pass -ldflags on to go test. It is also kept in repeated, because with -trimpath the test binary's build information lacks it.
		if target == flags["ldflags"] {
			a.rest = append(a.rest, flag, value)
		}
	}

	if !slices.Contains([]string{"", "mod", "readonly", "vendor"}, a.mod) {
		return a, fmt.Errorf("-mod is %q: want mod, readonly or vendor", a.mod)
	}
	a.dir, err = filepath.Abs(a.dir)
	return a, err
}
