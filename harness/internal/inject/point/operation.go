package point

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pingcap/failpoint"
)

// Pass evaluates a failpoint for an operation that has just arrived, and blocks while any of its terms delay or hang the operation. It
// returns what the caller must do next: Pass, Drop, Refuse, Reset or Fail. It returns Abandoned if done was closed while it blocked.
func (b *Board) Pass(done <-chan struct{}, p Path) Kind { return b.Arrive(time.Now(), p).Wait(done) }

// Decide evaluates a failpoint once, and returns what to do with the current operation. It draws probabilities and jitter, and uses up
// counts. The returned Delay includes the jitter. If terms overlap, Decide returns only the strictest of their decisions, whereas
// [Board.Pass] carries out all of them.
func (b *Board) Decide(p Path) Decision {
	return strictest(b.Arrive(time.Now(), p).rulings).Decision
}

// Hold carries out the waiting that d, a result of [Board.Decide], requires. A delay blocks until its time is over or it is healed, and a
// hang blocks until it is healed. Hold also waits for the other delays and hangs of the failpoint, including those that begin meanwhile.
// Other decisions do not block. Hold returns [io.ErrClosedPipe] if done is closed first.
func (b *Board) Hold(done <-chan struct{}, p Path, d Decision) error {
	if d.Kind != Delay && d.Kind != Hang {
		return nil
	}
	o := &Operation{board: b, paths: []Path{p}, arrived: time.Now()}
	for _, t := range b.active(p) {
		if t.canProduce(d) {
			o.rulings = append(o.rulings, ruling{t, d})
		}
	}
	return o.hold(done)
}

// Operation is a message, a write or a new connection on its way through some failpoints. Each set of terms at those failpoints decides on
// the operation once, and that decision stands until the terms are healed. So a new fault can only keep the operation waiting for longer,
// and a heal releases the operation only if no other fault holds it. A nil Operation has no failpoints to pass.
type Operation struct {
	board *Board
	paths []Path
	// arrived is the time from which delays count.
	arrived time.Time
	// rulings are the decisions of the terms that are still active.
	rulings []ruling
	// first is the strictest ruling that stopped the operation on arrival, other than a hang. It stands even if its fault is healed while
	// another fault holds the operation.
	first ruling
}

// ruling is what one set of terms has decided for an operation.
type ruling struct {
	by *Thrown
	Decision
}

// isBy reports whether the ruling comes from the terms t. External terms have no lasting handle, so they are compared by their text.
func (r ruling) isBy(t *Thrown) bool {
	areExternal := r.by.board == nil && t.board == nil
	areEqual := r.by.path == t.path && r.by.terms == t.terms
	return r.by == t || areExternal && areEqual
}

// isFinal reports whether the ruling ends the connection or the member. No delay or hang postpones that.
func (r ruling) isFinal() bool {
	return r.Kind == Reset || r.Kind == Fail && strings.HasSuffix(string(r.by.path), "/"+string(WALSave))
}

// isRejection reports whether the ruling drops, refuses, fails or resets the operation.
func (r ruling) isRejection() bool { return r.Stops() && r.Kind != Hang }

// byStrictness orders the kinds of rulings, the least strict first. Refuse and Fail rank above Drop, because a member carries out a request
// whose response is dropped.
var byStrictness = []Kind{Pass, Delay, Drop, Refuse, Fail, Hang, Reset}

// strictest returns the strictest ruling, or a Pass if there is none. Among delays, that is the longest.
func strictest(rulings []ruling) (most ruling) {
	for _, r := range rulings {
		if r.isFinal() {
			return r
		}
		order := cmp.Compare(slices.Index(byStrictness, r.Kind), slices.Index(byStrictness, most.Kind))
		if cmp.Or(order, cmp.Compare(r.Delay, most.Delay)) > 0 {
			most = r
		}
	}
	return most
}

// Arrive evaluates the failpoints for an operation that reached them at the given time. It does not block.
func (b *Board) Arrive(at time.Time, paths ...Path) *Operation {
	o := &Operation{board: b, paths: paths, arrived: at}
	o.update()
	o.first = o.rejection()
	return o
}

// rejection returns the strictest ruling that rejects the operation, or a Pass if there is none.
func (o *Operation) rejection() ruling {
	most := o.first
	for _, r := range o.rulings {
		if r.isRejection() {
			most = strictest([]ruling{most, r})
		}
	}
	return most
}

// Waits reports whether a failpoint delays or hangs the operation.
func (o *Operation) Waits() bool { return o != nil && o.left() > 0 }

// Outcome returns what the failpoints have decided for an operation that does not wait. Unlike [Operation.Wait], it never blocks.
func (o *Operation) Outcome() Kind { return o.rejection().Kind }

// Wait blocks while a failpoint delays or hangs the operation. Its result is that of [Board.Pass].
//
// The operation may have been in a queue since it arrived, so Wait first lets any new terms decide. It omits that step if no time has
// passed. In virtual time, the result would otherwise depend on which goroutine runs first within one instant.
func (o *Operation) Wait(done <-chan struct{}) Kind {
	if o == nil {
		return Pass
	}
	if time.Since(o.arrived) > 0 {
		o.update()
	}
	if o.Waits() && o.hold(done) != nil {
		return Abandoned
	}
	return o.Outcome()
}

// hold blocks until no failpoint delays or hangs the operation. It returns [io.ErrClosedPipe] if done is closed first.
func (o *Operation) hold(done <-chan struct{}) error {
	return o.board.wait(done, func() time.Duration {
		o.update()
		return o.left()
	})
}

// left returns how much longer the rulings hold the operation. Each failpoint contributes its longest delay, and these delays add up.
func (o *Operation) left() time.Duration {
	if len(o.rulings) == 0 || o.rejection().isFinal() {
		return 0
	}
	if slices.ContainsFunc(o.rulings, func(r ruling) bool { return r.Kind == Hang }) {
		return forever
	}

	due := o.arrived
	for _, p := range o.paths {
		var longest time.Duration
		for _, r := range o.rulings {
			if r.by.path == p {
				longest = max(longest, r.Delay)
			}
		}
		due = due.Add(longest)
	}
	return time.Until(due)
}

// update forgets the rulings of healed terms, and lets new terms decide on the operation.
func (o *Operation) update() {
	var rulings []ruling
	for _, p := range o.paths {
		stack := o.board.stack(p)
		if len(stack) == 0 {
			rulings = append(rulings, o.externalRuling(p)...)
		}
		for _, t := range stack {
			r, found := o.rulingBy(t)
			if !found {
				value, _ := t.own.Eval() // the value is nil if the terms do not apply this time
				r = o.board.newRuling(t, value)
			}
			rulings = append(rulings, r)
		}
	}
	o.rulings = rulings
}

// externalRuling returns the ruling of the terms that were set externally at a failpoint, or none if there are no such terms.
func (o *Operation) externalRuling(p Path) []ruling {
	if o.board.closed.Load() {
		return nil
	}
	if slices.ContainsFunc(o.rulings, func(r ruling) bool { return r.by.path == p }) {
		for _, t := range o.board.active(p) {
			if r, found := o.rulingBy(t); found {
				return []ruling{r}
			}
		}
	}

	// Nearly all failpoints are disabled, and Eval is the only cheap way to find that out.
	value, err := failpoint.Eval(string(p))
	if errors.Is(err, failpoint.ErrNotExist) || errors.Is(err, failpoint.ErrDisabled) {
		return nil
	}
	terms, _ := failpoint.Status(string(p))
	return []ruling{o.board.newRuling(&Thrown{path: p, terms: terms}, value)}
}

// rulingBy returns what the terms t have decided for the operation, or false if they have not decided yet.
func (o *Operation) rulingBy(t *Thrown) (ruling, bool) {
	for _, r := range o.rulings {
		if r.isBy(t) {
			return r, true
		}
	}
	return ruling{}, false
}

// newRuling parses the value that the terms t have returned, and draws the jitter of a delay. A nil value lets the operation pass.
func (b *Board) newRuling(t *Thrown, value failpoint.Value) ruling {
	if value == nil {
		return ruling{by: t}
	}
	t.hit.Store(true)
	d, err := parseDecision(fmt.Sprint(value))
	if err != nil {
		b.onUnknown(t.path, fmt.Errorf("fault point %s: %w", t.path, err))
	}

	if d.Jitter > 0 {
		b.mu.Lock()
		defer b.mu.Unlock()
		d.Delay += time.Duration(b.random.Int64N(int64(d.Jitter) + 1))
		d.Jitter = 0
	}
	return ruling{t, d}
}
