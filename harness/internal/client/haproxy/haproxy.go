// Package haproxy runs HAProxy with haproxy.cfg, between one instance of a program and one cluster. Begin reading at [Start].
//
//	program ──► HAProxy ── the program's connections ──► recorded as the program's ──► member
//	                    ── health checks ──────────────► not recorded ───────────────► member
//
// Network faults affect both kinds of connection. HAProxy is supervised separately, so pausing or killing the program does not affect it.
package haproxy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/stormwatch/stormwatch/internal/proc"
	"github.com/stormwatch/stormwatch/internal/shell"
)

// Find returns the path of haproxy, or an error that says how to install it.
func Find() (string, error) {
	path, err := exec.LookPath("haproxy")
	if err != nil {
		return "", errors.New("--haproxy: there is no haproxy on the PATH; install it with 'apt-get install haproxy' (Debian, which puts " +
			"it in /usr/sbin) or 'brew install haproxy' (Homebrew)")
	}
	return path, nil
}

// Options configure one HAProxy process.
type Options struct {
	// Dir is a private directory with a short path.
	Dir string
	// Port is where clients connect, and CheckPort is for HAProxy's own use.
	Port, CheckPort int
	Members         []Member
	// Certificate, Key and CA are the paths of a client's PEM files. They are empty if the cluster does not use TLS.
	Certificate, Key, CA string
	// Log receives every line that HAProxy prints. It may be nil.
	Log func(line string)
	// OnChange is called when HAProxy stops using a member, or uses it again.
	OnChange func(member string, used bool)
}

// Process is a running HAProxy.
type Process struct {
	*proc.Program
	options Options

	mu     sync.Mutex
	output proc.Log
}

// startTimeout is how long HAProxy may take to start, and to answer a command.
const startTimeout = 30 * time.Second

// Start starts HAProxy, and blocks until it listens.
func Start(ctx context.Context, o Options) (*Process, error) {
	path, err := Find()
	if err != nil {
		return nil, err
	}
	if err := writeFiles(o); err != nil {
		return nil, fmt.Errorf("configure HAProxy: %w", err)
	}
	p := &Process{options: o}
	p.Program, err = proc.Start(proc.Options{
		Command: "exec " + shell.Quote(path) + " -db -f " + configFile, Dir: o.Dir, Output: p.log, Log: p.log, Copy: o.Log,
	})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for p.send("show info") != nil {
		select {
		case <-p.Ended():
			p.Kill()
			return nil, p.ExitError()
		case <-ctx.Done():
			p.Kill()
			return nil, fmt.Errorf("start HAProxy: %w", ctx.Err())
		case <-time.After(10 * time.Millisecond):
		}
	}
	return p, nil
}

func writeFiles(o Options) error {
	files := map[string][]byte{configFile: []byte(config(o))}
	if o.CA != "" {
		for name, parts := range map[string][]string{caFile: {o.CA}, clientFile: {o.Certificate, o.Key}} {
			for _, part := range parts {
				content, err := os.ReadFile(part)
				if err != nil {
					return err
				}
				files[name] = append(files[name], content...)
			}
		}
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(o.Dir, name), content, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// stateChange matches the line that HAProxy prints when it stops or resumes forwarding to a member.
var stateChange = regexp.MustCompile(`Server etcd/(\S+) is (UP|DOWN)`)

func (p *Process) log(line string) {
	p.mu.Lock()
	p.output.Add(line)
	p.mu.Unlock()
	if match := stateChange.FindStringSubmatch(line); match != nil {
		p.options.OnChange(match[1], match[2] == "UP")
	}
}

// ExitError blocks until HAProxy has exited, and returns an error with its exit status and output.
func (p *Process) ExitError() error {
	status := p.ExitStatus()
	p.mu.Lock()
	defer p.mu.Unlock()
	return fmt.Errorf("HAProxy has ended (%s); the configuration needs version 2.4 or later. It has printed:\n%s",
		status, strings.Join(p.output.Lines(), "\n"))
}

// MarkDown marks a member as down without waiting for its health checks to fail. HAProxy uses the member again once the checks pass.
func (p *Process) MarkDown(member string) error {
	return p.send(fmt.Sprintf("set server alive/%[1]s health down; set server ready/%[1]s health down; set server etcd/%[1]s health down",
		member))
}

// send runs a command on HAProxy's admin socket, and waits for its end.
func (p *Process) send(line string) error {
	c, err := net.Dial("unix", filepath.Join(p.options.Dir, socketFile))
	if err != nil {
		return err
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(startTimeout)) // fails only on a closed connection
	if _, err := fmt.Fprintln(c, line); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, c)
	return err
}
