package subprocess

import (
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/internal/proc"
	"github.com/stormwatch/stormwatch/internal/text"
)

// braces matches a name in braces, which may be a placeholder. It also matches ${variable} and {{template}}, which never are.
var braces = regexp.MustCompile(`\{\{[\w.-]+\}\}|\$?\{[\w.-]+\}`)

// namesIn returns the names in braces that may be placeholders, in order and each once.
func namesIn(texts ...string) (names []string) {
	seen := map[string]bool{}
	for _, text := range texts {
		for _, match := range braces.FindAllString(text, -1) {
			if match[0] != '$' && match[1] != '{' && !seen[match] {
				names, seen[match] = append(names, strings.Trim(match, "{}")), true
			}
		}
	}
	return names
}

var (
	// instanceNames are the placeholders whose values differ between instances of the program. portName matches port, port2, port3 and so
	// on.
	instanceNames = []string{"port", "dir", "number", "kubeconfig"}
	portName      = regexp.MustCompile(`^port([2-9]|[1-9]\d+)?$`)
	// defaultClusters are the clusters of the built-in scenarios.
	defaultClusters = []string{"alpha", "beta", "gamma", "delta", "epsilon", "zeta"}
	// endpointsName matches a placeholder for the endpoints of a cluster.
	endpointsName = regexp.MustCompile(`^([a-z][a-z0-9-]*)(?:\.hosts)?$`)
)

// apiServerCluster is the cluster of a controller's API server, which its command does not name.
const apiServerCluster = "alpha"

func isInstanceName(name string) bool {
	return slices.Contains(instanceNames, name) || portName.MatchString(name)
}

// isFileName reports whether a placeholder stands for the path of a file.
func isFileName(name string) bool {
	_, field, _ := strings.Cut(name, ".")
	return name == "kubeconfig" || slices.Contains(fileFields, field)
}

// knownClusters returns the names that a placeholder can use for a cluster: the default names, and the names of the run's clusters.
func (e Exec) knownClusters() []string { return slices.Concat(defaultClusters, e.clusters) }

// possibleClusters returns the names in the texts that have the form of a cluster's placeholder, each once.
func possibleClusters(texts ...string) (names []string) {
	for _, name := range namesIn(texts...) {
		if match := endpointsName.FindStringSubmatch(name); match != nil && !isInstanceName(name) && !slices.Contains(names, match[1]) {
			names = append(names, match[1])
		}
	}
	return names
}

// Clusters returns the clusters that placeholders in the command, the variables and the files name, without duplicates. Outside a run, the
// names of custom clusters are not known yet. So if no default cluster is named there, every placeholder in the command that could be a
// cluster counts as one.
func (e Exec) Clusters() (names []string) {
	texts := e.startTexts()
	if e.Kubernetes {
		texts = slices.Insert(texts, 0, "{"+apiServerCluster+"}")
	}
	known := e.knownClusters()
	names = slices.DeleteFunc(possibleClusters(texts...), func(name string) bool { return !slices.Contains(known, name) })
	switch {
	case len(names) > 0:
		return names
	case e.clusters == nil:
		return possibleClusters(e.Command)
	}
	return nil
}

// HasFixedClusters reports whether the program gets its clusters through placeholders, in which case they cannot change while it runs.
func (e Exec) HasFixedClusters() bool { return len(e.Clusters()) > 0 }

// Warning returns a line about the names in braces that look like mistyped placeholders, or "" if there are none.
func (e Exec) Warning() string {
	valid := slices.Clone(instanceNames)
	for _, c := range e.knownClusters() {
		valid = append(valid, c)
		for _, field := range slices.Concat([]string{"hosts"}, loginFields, fileFields) {
			valid = append(valid, c+"."+field)
		}
	}
	var misses []string
	for _, name := range namesIn(e.texts()...) {
		if isInstanceName(name) || slices.Contains(valid, name) {
			continue
		}
		if suggestion := nearest(name, valid); suggestion != "" {
			misses = append(misses, fmt.Sprintf("{%s} is not a placeholder and stays as it is: did you mean {%s}?", name, suggestion))
		}
	}
	return strings.Join(misses, " ")
}

// numberedPort matches likely spellings of a port placeholder, such as port_2 or port02.
var numberedPort = regexp.MustCompile(`^port[_.-]?0*(\d*)$`)

// nearest returns the valid name of which name is probably a typo, or "". It allows for different case, one wrong letter, two swapped
// letters, or an unknown field of a cluster.
func nearest(name string, valid []string) string {
	name = strings.ToLower(name[:min(len(name), 100)]) // the edit distance of a long name is slow to compute
	if match := numberedPort.FindStringSubmatch(name); match != nil {
		if port := "port" + match[1]; portName.MatchString(port) {
			return port
		}
		return "port"
	}
	sorted := func(s string) []byte { return slices.Sorted(slices.Values([]byte(s))) }
	if head, _, dotted := strings.Cut(name, "."); dotted && !isInstanceName(head) && slices.Contains(valid, head) {
		fields := slices.DeleteFunc(slices.Clone(valid), func(v string) bool { return !strings.HasPrefix(v, head+".") })
		return slices.MinFunc(fields, func(a, b string) int { return text.EditDistance(name, a) - text.EditDistance(name, b) })
	}
	for _, v := range valid {
		if d := text.EditDistance(name, v); d <= 1 || d == 2 && slices.Equal(sorted(name), sorted(v)) {
			return v
		}
	}
	return ""
}

// instance has the values of the placeholders that belong to one instance of the program.
type instance struct {
	number          int
	dir, kubeconfig string
	links           string         // the directory for links to files; empty if there is none
	ports           map[string]int // by the name of the placeholder
}

// freePorts finds a port for each port placeholder.
func (e Exec) freePorts() (map[string]int, error) {
	names := slices.DeleteFunc(namesIn(e.texts()...), func(name string) bool { return !portName.MatchString(name) })
	free, err := proc.FreePorts(len(names))
	ports := map[string]int{}
	for i, port := range free {
		ports[names[i]] = port
	}
	return ports, err
}

var withoutSchemes = strings.NewReplacer("http://", "", "https://", "")

// placeholderValues returns the value of each placeholder, by its name.
func placeholderValues(inst instance, targets []cluster.Target) (map[string]string, error) {
	values := map[string]string{}
	for _, t := range targets {
		urls := strings.Join(t.Endpoints, ",")
		values[t.Cluster], values[t.Cluster+".hosts"] = urls, withoutSchemes.Replace(urls)
		values[t.Cluster+".user"], values[t.Cluster+".password"] = t.Username, t.Password
		for i, field := range fileFields {
			values[t.Cluster+"."+field] = t.Files[i]
		}
	}
	values["number"], values["kubeconfig"] = strconv.Itoa(inst.number), inst.kubeconfig
	for name, file := range values {
		if isFileName(name) && file != "" {
			var err error
			if values[name], err = inst.plainPathTo(file); err != nil {
				return nil, fmt.Errorf("{%s}: %w", name, err)
			}
		}
	}
	if inst.dir != "" {
		values["dir"] = inst.dir
	}
	for name, port := range inst.ports {
		values[name] = strconv.Itoa(port)
	}
	return values, nil
}

// expand returns a copy of e with its placeholders filled in.
func (e Exec) expand(inst instance, targets []cluster.Target) (Exec, error) {
	values, err := placeholderValues(inst, targets)
	if err != nil {
		return e, err
	}
	fill := func(text string) string {
		return braces.ReplaceAllStringFunc(text, func(match string) string {
			if value, ok := values[match[1:len(match)-1]]; ok {
				return value
			}
			return match
		})
	}
	for _, text := range e.commands() {
		*text = fill(*text)
	}
	e.Env, e.Files = maps.Clone(e.Env), maps.Clone(e.Files)
	for _, m := range []map[string]string{e.Env, e.Files} {
		for name, text := range m {
			m[name] = fill(text)
		}
	}
	e.Dir, err = filepath.Abs(e.Dir)
	return e, err
}

// ExplainBraces adds a possible cause to a startup error: the command names a cluster that the run does not have.
func (e Exec) ExplainBraces(err error) error {
	if names := possibleClusters(e.Command); len(names) > 0 && !e.HasFixedClusters() {
		return fmt.Errorf("%w\n{%s} stayed as it is, since the scenario has only %s", err, names[0], strings.Join(e.clusters, ", "))
	}
	return err
}
