package search

import (
	"context"
	"flag"
	"slices"
	"testing"
)

// This file implements etcdtest.Options.Isolate, which gives each run of a test its own process. Begin with [Pool.Await] for the
// parent process, and [ChildOrder.Serve] for the child.
//
//	Pool ──► the test binary, with a ChildOrder ──► TestMain ──► the test ──► one run
//	  ▲                                                                         │
//	  └───────────── a folder with its output, journal and result ──────────────┘

// Pool starts the processes for the runs of one test. It is not safe for concurrent use.
type Pool struct {
	// Workers is the maximum number of child processes that run at once.
	Workers int
	// Settings are passed to each process that the pool starts from now on.
	Settings Settings

	order   ChildOrder
	ctx     context.Context
	exits   map[string]*Exit // by the run's name; the value is nil while its process is running
	ended   chan *Exit
	running int
}

// NewPool returns a pool for runs that are subtests of own. caller is the test that has called Chaos. The processes are killed when ctx
// ends.
func NewPool(ctx context.Context, caller, own *testing.T) *Pool {
	p := &Pool{order: ChildOrder{Caller: caller.Name(), Test: own.Name()}, exits: map[string]*Exit{}, ended: make(chan *Exit)}
	p.Workers = flag.Lookup("test.parallel").Value.(flag.Getter).Get().(int)
	p.ctx = ctx
	return p
}

// Await starts the process of a run if necessary, and blocks until it has ended. Meanwhile, idle workers start the runs in likely, which
// will probably be needed next.
func (p *Pool) Await(run string, likely []string) *Exit {
	for {
		for _, next := range slices.Concat([]string{run}, likely) {
			p.startIfFree(next)
		}
		if exit := p.exits[run]; exit != nil {
			delete(p.exits, run)
			return exit
		}
		p.collect()
	}
}

func (p *Pool) startIfFree(run string) {
	if _, started := p.exits[run]; started || p.running == p.Workers {
		return
	}
	p.exits[run] = nil
	p.running++

	order := p.order
	order.Run = run
	order.Settings = p.Settings
	go func() { p.ended <- execute(p.ctx, order) }()
}

func (p *Pool) collect() {
	exit := <-p.ended
	p.exits[exit.run] = exit
	p.running--
}

// Wait blocks until all child processes have ended. It does not kill them, because that would skip the cleanup in their TestMain.
func (p *Pool) Wait() {
	for p.running > 0 {
		p.collect()
	}
}
