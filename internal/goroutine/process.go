package goroutine

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"time"

	"google.golang.org/grpc"
)

// This file simulates the exit of a process for Go code that runs inside the harness; see [Process]. Go cannot kill goroutines, so
// it keeps them from reaching etcd instead. A profiler label assigns each goroutine to its process, and new goroutines inherit the
// label.

// ProcessLabel is the name of the profiler label. Its value is a process's ID.
const ProcessLabel = "stormwatch-process"

var (
	mu      sync.Mutex // guards these variables, and the fields of each process
	started int
	byLabel = map[string]*Process{}
)

// Process is a simulated process: the goroutines and connections that stem from one start of the manager's code.
type Process struct {
	// ID is unique among all runs, since they may share a library's package variables.
	ID int

	conns  []*grpc.ClientConn // the connections on which the process has made a call
	exited bool
}

// NewProcess returns a process that has no goroutines yet.
func NewProcess() *Process {
	mu.Lock()
	defer mu.Unlock()
	started++
	p := &Process{ID: started}
	byLabel[strconv.Itoa(p.ID)] = p
	return p
}

// Release unregisters a process that was stopped. Any goroutines that it has left behind keep running.
func (p *Process) Release() {
	mu.Lock()
	defer mu.Unlock()
	delete(byLabel, strconv.Itoa(p.ID))
}

// Exit closes the process's connections, and blocks its later calls.
func (p *Process) Exit() {
	mu.Lock()
	conns := p.conns
	p.conns = nil
	p.exited = true
	mu.Unlock()

	for _, cc := range conns {
		_ = cc.Close() // its owner may have closed it
	}
}

// HasExited reports whether the calling goroutine belongs to a process that has exited.
func HasExited() bool {
	mu.Lock()
	defer mu.Unlock()
	p := byLabel[Label(ProcessLabel)]
	return p != nil && p.exited
}

// OwnProcess assigns cc to the process of the calling goroutine, if the goroutine belongs to one. If that process has exited, OwnProcess
// closes cc and returns false.
func OwnProcess(cc *grpc.ClientConn) (alive bool) {
	label := Label(ProcessLabel)
	if label == "" || cc == nil {
		return true
	}

	mu.Lock()
	p := byLabel[label]
	alive = p == nil || !p.exited
	if p != nil && alive && !slices.Contains(p.conns, cc) {
		p.conns = append(p.conns, cc)
	}
	mu.Unlock()

	if !alive {
		_ = cc.Close()
	}
	return alive
}

// Admit is called before each call on a connection. If the caller's process has exited, it blocks until ctx ends, and returns an error.
func Admit(ctx context.Context, cc *grpc.ClientConn) error {
	if OwnProcess(cc) {
		return nil
	}

	// If ctx has already ended, a caller that retries without a pause would spin and keep virtual time from advancing.
	time.Sleep(time.Second)
	<-ctx.Done()
	return errors.Join(ctx.Err(), errors.New("the process has exited"))
}
