package workspace

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// This file guesses from a service's calls which kind of etcd code it has. It only parses the source, so it goes by the names of calls.

// Kind is a kind of etcd code, for which Init writes an adapter.
type Kind string

// The kinds. A cache cannot be guessed, because its calls are those of a watcher.
const (
	Watcher      Kind = "watcher"
	Cache        Kind = "cache"
	Registration Kind = "registration"
	Election     Kind = "election"
	Lock         Kind = "lock"
)

// Kinds returns the names of all kinds.
func Kinds() []string {
	return []string{string(Watcher), string(Cache), string(Registration), string(Election), string(Lock)}
}

// typicalCalls lists the calls that suggest each kind. Within one package, an earlier call hides the later ones, since a lock also watches
// and has a lease.
var typicalCalls = []struct {
	name string
	kind Kind
}{
	{"Campaign", Election},
	{"NewMutex", Lock},
	{"NewLocker", Lock},
	{"CreateRevision", Lock},
	{"WithLease", Registration},
	{"AddEndpoint", Registration},
	{"Watch", Watcher},
	{"Observe", Watcher},
}

// sign is a call that suggests a kind.
type sign struct {
	where string // the file and the line
	call  int    // the index in typicalCalls
}

func (s sign) kind() Kind { return typicalCalls[s.call].kind }

func (s sign) String() string {
	return fmt.Sprintf("%s calls %s, which suggests the kind %s.", s.where, typicalCalls[s.call].name, s.kind())
}

// survey is what a service's source shows about its use of etcd.
type survey struct {
	signs  []sign
	config string // the file and line of the first use of one of clientBuilders, or ""
}

// surveyService parses the Go files below root that import one of etcd's packages, except for tests.
func surveyService(root string) (s survey) {
	strongest := map[string]sign{} // by folder
	var folders []string
	files := token.NewFileSet()
	// A folder that cannot be read gives no signs.
	_ = filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		name, _ := filepath.Rel(root, path)
		switch {
		case err != nil:
		case entry.IsDir() && path != root && isOutsideService(path):
			return fs.SkipDir
		case strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go"):
			file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
			if err != nil {
				return nil
			}
			where := func(n ast.Node) string {
				return fmt.Sprintf("%s:%d", filepath.ToSlash(name), files.Position(n.Pos()).Line)
			}
			s.noteConfig(file, where)
			for _, found := range signsIn(file, where) {
				before, isKnown := strongest[filepath.Dir(path)]
				if !isKnown {
					folders = append(folders, filepath.Dir(path))
				}
				if !isKnown || found.call < before.call {
					strongest[filepath.Dir(path)] = found
				}
			}
		}
		return nil
	})

	for _, folder := range folders {
		s.signs = append(s.signs, strongest[folder])
	}
	return s
}

// isOutsideService reports whether the go command ignores a folder, or takes it for other code than the service's.
func isOutsideService(dir string) bool {
	name := filepath.Base(dir)
	return name == "vendor" || name == "testdata" || name[0] == '.' || name[0] == '_' || exists(filepath.Join(dir, "go.mod"))
}

// signsIn returns the typical calls in a file that imports one of etcd's packages.
func signsIn(file *ast.File, where func(ast.Node) string) (signs []sign) {
	if !slices.ContainsFunc(file.Imports, func(i *ast.ImportSpec) bool { return strings.HasPrefix(i.Path.Value, `"`+etcdClient) }) {
		return nil
	}
	for node := range ast.Preorder(file) {
		call, isCall := node.(*ast.CallExpr)
		if !isCall {
			continue
		}
		for i, typical := range typicalCalls {
			if function, ok := call.Fun.(*ast.SelectorExpr); ok && function.Sel.Name == typical.name {
				signs = append(signs, sign{where(call), i})
			}
		}
	}
	return signs
}

// clientBuilders are the names in package clientv3 that show that code builds its own client.
var clientBuilders = []string{"Config", "ConfigSpec", "New", "NewClientConfig", "NewFromURL", "NewFromURLs"}

// noteConfig looks for one of clientBuilders in a file.
func (s *survey) noteConfig(file *ast.File, where func(ast.Node) string) {
	i := slices.IndexFunc(file.Imports, func(i *ast.ImportSpec) bool { return i.Path.Value == strconv.Quote(etcdClient) })
	if i < 0 || s.config != "" {
		return
	}
	importName := "clientv3"
	if name := file.Imports[i].Name; name != nil {
		importName = name.Name
	}

	for node := range ast.Preorder(file) {
		selector, isSelector := node.(*ast.SelectorExpr)
		if isSelector && types.ExprString(selector.X) == importName && slices.Contains(clientBuilders, selector.Sel.Name) {
			s.config = where(node)
			return
		}
	}
}

// kind returns the kind that all signs suggest. If they suggest several kinds or none, it returns Watcher, whose adapter suits any code.
func (s survey) kind() (_ Kind, isCertain bool) {
	if len(s.signs) == 0 || slices.ContainsFunc(s.signs, func(other sign) bool { return other.kind() != s.signs[0].kind() }) {
		return Watcher, false
	}
	return s.signs[0].kind(), true
}

// evidence returns the lines that explain the guess.
func (s survey) evidence() (text string) {
	for _, one := range s.signs {
		text += one.String() + "\n"
	}
	switch _, isCertain := s.kind(); {
	case len(s.signs) == 0:
		text = "No call shows which kind of etcd code you have, so the adapter is that of a watcher.\n"
	case !isCertain:
		text += "Your service has several kinds of etcd code, so the adapter is that of a watcher.\n"
	}
	return text + "For another kind, run stormwatch init --kind " + strings.Join(Kinds(), "|") + "\n"
}
