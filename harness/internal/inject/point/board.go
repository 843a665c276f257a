package point

import (
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pingcap/failpoint"
)

// Board enables and disables the failpoints of one run, and blocks the code that a failpoint delays or hangs. It creates channels and
// timers in its callers' goroutines, so that in virtual time they belong to the synctest bubble. It is safe for concurrent use. The zero
// value supports only [Board.CheckSwitch], and uses the plain "stormwatch/" prefix.
type Board struct {
	pollInterval time.Duration
	onUnknown    func(Path, error)
	namespace    namespace
	closed       atomic.Bool

	mu     sync.Mutex // guards the fields below
	random *rand.Rand // draws the jitter of delays
	// stacks holds the overlapping terms of each failpoint, oldest first. Terms that were set externally can only be the first. The
	// registry of package failpoint has room for one set of terms, and holds the last.
	stacks map[Path][]*Thrown
	change chan struct{} // wakes all waiting code; closed and dropped whenever terms change
}

// NewBoard makes a board. poll is how often blocked code checks whether its failpoint was disabled externally, by failpoint.Disable or
// failpoint's HTTP handler. unknown, which may be nil, is called when a failpoint returns a value that cannot be parsed. Each open board of
// a process has its own path prefix: "stormwatch/" for the first, "stormwatch/2/" for the second, and so on.
func NewBoard(poll time.Duration, unknown func(Path, error)) *Board {
	if unknown == nil {
		unknown = func(Path, error) {}
	}
	return &Board{
		pollInterval: poll, onUnknown: unknown, namespace: acquireNamespace(), stacks: map[Path][]*Thrown{},
		random: newRandom(0),
	}
}

// Seed makes the jitter of delays follow a seed. Without it, the seed is zero.
func (b *Board) Seed(seed uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.random = newRandom(seed)
}

func newRandom(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 1)) }

// Path returns the path of a member's failpoint in the registry of package failpoint.
func (b *Board) Path(cluster, member string, n Name) Path {
	return Path(b.namespace.prefix() + cluster + "/" + member + "/" + string(n))
}

// Thrown is a handle to an enabled failpoint. [Board.Throw] returns it, and [Thrown.Heal] disables the failpoint again.
type Thrown struct {
	board *Board // nil for terms that were set externally
	path  Path
	terms string
	hit   atomic.Bool
	// decisions are those that the terms can produce.
	decisions []Decision
	// own evaluates the terms apart from the registry, so that their count and their probability do not depend on overlapping terms.
	own failpoint.Failpoint
}

// newThrown parses the terms of a failpoint. If it returns an error, the result never affects an operation.
func newThrown(b *Board, p Path, terms string) (t *Thrown, err error) {
	t = &Thrown{board: b, path: p, terms: terms}
	if t.decisions, err = parseTerms(terms); err != nil {
		return t, err
	}
	return t, t.own.Enable(terms)
}

// errClosed is returned by Throw after Close.
var errClosed = errors.New("fault point: the world is closed")

// Throw enables a failpoint with the given terms, in the syntax of package failpoint. It does not block.
//
// If a failpoint is enabled more than once, all its terms apply together, including any that were set externally. An operation waits until
// the longest delay is over and every hang is healed. It is then dropped or rejected if any of the terms say so. Overlapping faults
// therefore do not weaken each other. Only a decision that ends the connection takes effect at once: a reset, or a failure of [WALSave].
func (b *Board) Throw(p Path, terms string) (*Thrown, error) {
	t, err := newThrown(b, p, terms)
	if err != nil {
		return nil, fmt.Errorf("fault point %s: %w", p, err)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed.Load() {
		return nil, errClosed
	}

	stack := b.stacks[p]
	if before, err := failpoint.Status(string(p)); err == nil && len(stack) == 0 {
		external, _ := newThrown(nil, p, before) // CheckOutside reports invalid terms
		stack = []*Thrown{external}
	}
	if err := failpoint.Enable(string(p), terms); err != nil {
		return nil, fmt.Errorf("fault point %s: %w", p, err)
	}
	b.stacks[p] = append(stack, t)
	b.wake()
	return t, nil
}

// Hit reports whether the terms have applied to an operation.
func (t *Thrown) Hit() bool { return t.hit.Load() }

// Heal undoes [Board.Throw] and releases the code that waited because of it. Healing twice does nothing.
func (t *Thrown) Heal() {
	b := t.board
	b.mu.Lock()
	defer b.mu.Unlock()
	stack := b.stacks[t.path]
	for i, other := range stack {
		if other != t {
			continue
		}
		b.stacks[t.path] = append(stack[:i:i], stack[i+1:]...)
		if i == len(stack)-1 {
			b.restore(t.path)
		}
		b.wake()
		return
	}
}

// restore puts the last remaining terms of a failpoint into the registry, or disables the failpoint if there are none. The caller holds
// b.mu.
func (b *Board) restore(p Path) {
	stack := b.stacks[p]
	if len(stack) == 0 {
		_ = failpoint.Disable(string(p))
	} else {
		// These terms have been enabled or parsed before, so Enable cannot fail.
		_ = failpoint.Enable(string(p), stack[len(stack)-1].terms)
	}
	if len(stack) == 0 || len(stack) == 1 && stack[0].board == nil {
		delete(b.stacks, p)
	}
}

// wake makes all goroutines that are blocked at a failpoint check its terms again. The caller holds b.mu.
func (b *Board) wake() {
	if b.change != nil {
		close(b.change)
		b.change = nil
	}
}

// Close heals all failpoints that the board enabled, and releases all blocked code. Afterwards no failpoint has any effect. Closing twice
// does nothing.
func (b *Board) Close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed.Swap(true) {
		return
	}
	for p, stack := range b.stacks {
		b.stacks[p] = slices.DeleteFunc(slices.Clone(stack), func(t *Thrown) bool { return t.board != nil })
		b.restore(p)
	}
	b.wake()
	b.namespace.release()
}

// Abandon is like Close, but does not wake blocked code. It is for a caller outside the run's synctest bubble, which must not close the
// bubble's channels.
func (b *Board) Abandon() {
	b.mu.Lock()
	b.change = nil
	for p := range b.stacks {
		// Enable replaces the failpoint's internal channel. The old channel belongs to the bubble, and Disable would receive from it.
		_ = failpoint.Enable(string(p), "off")
	}
	b.mu.Unlock()
	b.Close()
}

// changed returns a channel that is closed when the board next changes the terms of any failpoint, or when the board is closed. External
// changes do not close the channel. To miss no change, call changed before you read the terms.
func (b *Board) changed() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.change == nil {
		b.change = make(chan struct{})
	}
	return b.change
}

// On reports whether the failpoint is enabled. It does not use up a count such as the 2 in "2*return(true)".
func (b *Board) On(p Path) bool {
	// Check List first, because Status captures a stack trace for a failpoint that was never enabled, and that is true of nearly all.
	if b.closed.Load() || !slices.Contains(failpoint.List(), string(p)) {
		return false
	}
	_, err := failpoint.Status(string(p))
	return err == nil
}

// Stops reports whether the failpoint currently hangs or drops everything, so that nothing gets through.
func (b *Board) Stops(p Path) bool {
	isOther := func(d Decision) bool { return d.Kind != Hang && d.Kind != Drop }
	return b.On(p) && slices.ContainsFunc(b.active(p), func(t *Thrown) bool {
		return len(t.decisions) > 0 && !slices.ContainsFunc(t.decisions, isOther)
	})
}

// Can reports whether the current terms of the failpoint can produce a decision of this kind. It does not use up a count.
func (b *Board) Can(p Path, k Kind) bool {
	return slices.ContainsFunc(b.active(p), func(t *Thrown) bool { return t.canProduce(Decision{Kind: k}) })
}

// canProduce reports whether the terms can produce d, or a longer delay than d.
func (t *Thrown) canProduce(d Decision) bool {
	return slices.ContainsFunc(t.decisions, func(one Decision) bool { return one.Kind == d.Kind && one.Longest() >= d.Delay })
}

// active returns all terms that apply at a failpoint, whether the board has enabled them or not.
func (b *Board) active(p Path) []*Thrown {
	if stack := b.stack(p); len(stack) > 0 {
		return stack
	}
	terms, err := failpoint.Status(string(p))
	if err != nil || b.closed.Load() {
		return nil
	}
	decisions, _ := parseTerms(terms)
	return []*Thrown{{path: p, terms: terms, decisions: decisions}}
}

// stack returns the overlapping terms of a failpoint that the board has enabled. It returns none if the failpoint has since been disabled
// or given other terms externally. The caller must not change the result.
func (b *Board) stack(p Path) []*Thrown {
	b.mu.Lock()
	defer b.mu.Unlock()
	stack := b.stacks[p]
	if len(stack) == 0 {
		return nil
	}
	if terms, err := failpoint.Status(string(p)); err != nil || terms != stack[len(stack)-1].terms {
		return nil
	}
	return stack
}

// AwaitOn blocks until the failpoint is enabled. It returns [io.ErrClosedPipe] if done is closed first.
func (b *Board) AwaitOn(done <-chan struct{}, p Path) error {
	return b.await(done, func() bool { return b.On(p) })
}

// AwaitFlow blocks until none of the failpoints drops data or stops all of it. It returns [io.ErrClosedPipe] if done is closed first.
func (b *Board) AwaitFlow(done <-chan struct{}, paths ...Path) error {
	isBlocked := func(p Path) bool { return b.Can(p, Drop) || b.Stops(p) }
	return b.await(done, func() bool { return !slices.ContainsFunc(paths, isBlocked) })
}

// await blocks until cond returns true. It returns [io.ErrClosedPipe] if done is closed first.
func (b *Board) await(done <-chan struct{}, cond func() bool) error {
	return b.wait(done, func() time.Duration {
		if cond() {
			return 0
		}
		return forever
	})
}

// forever is the length of a wait that only a change of terms can end.
const forever = time.Duration(math.MaxInt64)

// wait blocks until left, which returns the remaining time, returns zero or less. It calls left again whenever the board changes any
// terms. It also polls, because package failpoint gives no notification of external changes. It returns [io.ErrClosedPipe] if done is
// closed first.
func (b *Board) wait(done <-chan struct{}, left func() time.Duration) error {
	for {
		select {
		case <-done:
			return io.ErrClosedPipe
		default:
		}
		change := b.changed()
		pause := left()
		if pause <= 0 {
			return nil
		}

		timer := time.NewTimer(min(pause, b.pollInterval))
		select {
		case <-change:
		case <-timer.C:
		case <-done:
		}
		timer.Stop()
	}
}
