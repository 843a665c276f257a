package runner

import (
	"context"
	"io"
	"sync"
)

// Budget is a semaphore that limits how many runs and trials execute at once across all child processes of a command. Each slot is called a
// worker. A child holds one worker, and borrows more from the parent to run trials in parallel:
//
//	child ── Borrow ──► parent, which waits for a free worker
//	child ◄─ a byte ─── parent
//	child ── Return ──► parent
//
// A nil Budget has no worker to lend.
type Budget chan struct{}

// NewBudget returns a budget of n workers.
func NewBudget(n int) Budget { return make(Budget, n) }

// Acquire blocks until it has taken a worker. It returns false if ctx ends first.
func (b Budget) Acquire(ctx context.Context) bool {
	select {
	case b <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// Release frees a worker.
func (b Budget) Release() { <-b }

// lender lends workers to one child.
type lender struct {
	budget  Budget
	grants  io.Writer
	returns chan struct{}
	ctx     context.Context
	cancel  context.CancelFunc
	loans   sync.WaitGroup
}

func newLender(b Budget, grants io.Writer) *lender {
	ctx, cancel := context.WithCancel(context.Background())
	return &lender{budget: b, grants: grants, returns: make(chan struct{}), ctx: ctx, cancel: cancel}
}

// lend grants a worker as soon as one is free. It does not block.
func (l *lender) lend() {
	l.loans.Go(func() {
		if !l.budget.Acquire(l.ctx) {
			return
		}
		defer l.budget.Release()

		_, _ = l.grants.Write([]byte{0}) // if the child has died, lender.close ends the loan
		select {
		case <-l.returns:
		case <-l.ctx.Done():
		}
	})
}

// takeBack ends one loan.
func (l *lender) takeBack() { l.returns <- struct{}{} }

// close ends all loans, so that a child that dies keeps no worker.
func (l *lender) close() {
	l.cancel()
	l.loans.Wait()
}

// borrow is the child's side of a loan. It blocks until the parent grants a worker or ctx ends, and returns the release function.
func borrow(ctx context.Context, send func(childMessage), grants io.Reader) (func(), error) {
	send(childMessage{Borrow: true})
	release := func() { send(childMessage{Return: true}) }

	granted := make(chan struct{})
	// A request cannot be withdrawn. If ctx ends first, this goroutine still waits for the grant, and then returns the worker at once.
	go func() {
		if _, err := grants.Read(make([]byte, 1)); err != nil {
			return
		}
		select {
		case granted <- struct{}{}:
		case <-ctx.Done():
			release()
		}
	}()

	select {
	case <-granted:
		return release, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
