package gotest

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
)

// arguments is a command line, with the flags taken out that the wrapper must act on.
type arguments struct {
	dir                 string // -C, or the current folder; absolute
	clone, overlay, mod string
	cover               bool
	repeated            []string // those flags again, for a command that repeats a test
	rest                []string
}

var coverFlagRE = regexp.MustCompile(`^--?cover(mode|pkg|profile)?$`)

func parseArguments(args []string) (a arguments, err error) {
	flags := map[string]*string{"C": &a.dir, "clone": &a.clone, "overlay": &a.overlay, "mod": &a.mod}
	for i := 0; i < len(args); i++ {
		flag, value, hasValue := strings.Cut(args[i], "=")
		if flag == "-args" || flag == "--args" || flag == "--" {
			a.rest = append(a.rest, args[i:]...)
			break
		}
		if coverFlagRE.MatchString(flag) {
			a.cover = value != "false"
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
	}

	a.dir, err = filepath.Abs(a.dir)
	return a, err
}
