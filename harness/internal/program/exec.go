package program

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/cluster"
)

// Exec is the user's description of a program. Its fields match harness.Exec.
type Exec struct {
	Command, Dir, View, Ask string
	Ready, End              time.Duration
	Restart                 bool
	Kubernetes              bool
	APIServer, CRDs         string
	AnyReplica              []string
}

// places matches the placeholders in a command: cluster names, and whatever ownPlace matches. It also matches shell variables, such as
// ${prefix}, so that they can be skipped.
var places = regexp.MustCompile(`\$?\{[a-z][a-z0-9-]*(?:\.hosts)?\}`)

var (
	ownPlace = regexp.MustCompile(`^(\{number\}|\{kubeconfig\}|\{port([2-9]|[1-9]\d+)?\})$`)
	// portPlace matches anything that looks like a port placeholder. With a leading dollar sign it is a shell variable.
	portPlace = regexp.MustCompile(`(?i)\$?\{port[\w-]*\}`)
)

// behind is the cluster of a controller's API server, which its command does not name.
const behind = "alpha"

// Clusters returns the names of the clusters that the command names, each once.
func (e Exec) Clusters() (names []string) {
	if e.Kubernetes {
		names = append(names, behind)
	}
	for _, place := range places.FindAllString(e.Command, -1) {
		name := strings.TrimSuffix(strings.Trim(place, "{}"), ".hosts")
		if place[0] != '$' && !ownPlace.MatchString(place) && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// Fixed means that the program is told its clusters by its command line, so that they cannot change.
func (e Exec) Fixed() bool { return len(e.Clusters()) > 0 }

// Ports returns the port placeholders that the user wrote. The error names a mistyped one.
func (e Exec) Ports() (ports []string, err error) {
	for _, place := range portPlace.FindAllString(e.Command+e.View+e.Ask, -1) {
		switch {
		case strings.HasPrefix(place, "$"):
		case !ownPlace.MatchString(place):
			return nil, fmt.Errorf("%s is not a valid placeholder: use {port} for a free port, and {port2}, "+
				"{port3} and so on for further ones", place)
		case !slices.Contains(ports, place):
			ports = append(ports, place)
		}
	}
	return ports, nil
}

var withoutSchemes = strings.NewReplacer("http://", "", "https://", "")

// filled returns the program with its placeholders filled in.
func (e Exec) filled(number int, targets []cluster.Target, kubeconfig string) (Exec, error) {
	ports, err := e.Ports()
	if err != nil {
		return e, err
	}
	free, err := freePorts(len(ports))
	if err != nil {
		return e, err
	}
	words := []string{"${", "${"} // shell variables stay
	words = append(words, "{number}", strconv.Itoa(number), "{kubeconfig}", kubeconfig)
	for i, place := range ports {
		words = append(words, place, strconv.Itoa(free[i]))
	}
	for _, t := range targets {
		urls := strings.Join(t.Endpoints, ",")
		place := func(field string) string { return "{" + t.Cluster + "." + field + "}" }
		words = append(words, "{"+t.Cluster+"}", urls, place("hosts"), withoutSchemes.Replace(urls))
		words = append(words, place("user"), t.Username, place("password"), t.Password)
		for i, field := range fileFields {
			file, err := filepath.Abs(t.Files[i]) // the program may run in another directory
			if err != nil {
				return e, err
			}
			words = append(words, place(field), file)
		}
	}
	fill := strings.NewReplacer(words...).Replace
	e.Command, e.View, e.Ask = fill(e.Command), fill(e.View), fill(e.Ask)
	e.Dir, err = filepath.Abs(e.Dir)
	return e, err
}

// Programs get ports below the ephemeral range, so that the kernel does not hand one out before its program listens on it. Each process
// starts at a different offset.
const (
	firstPort = 15000
	portCount = 15000
)

var portsTried atomic.Int64

// freePorts returns n distinct unused ports.
func freePorts(n int) (ports []int, err error) {
	for range portCount {
		if len(ports) == n {
			return ports, nil
		}
		port := firstPort + (64*os.Getpid()+int(portsTried.Add(1)))%portCount
		l, taken := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
		if taken != nil {
			err = taken
			continue
		}
		_ = l.Close()
		ports = append(ports, port)
	}
	return nil, fmt.Errorf("find a free port: %w", err)
}
