package goroutine

import (
	"runtime"
	"slices"
)

// Census counts the goroutines that run the user's code. The key is the outermost function of that code on the goroutine's stack.
type Census map[string]int

// TakeCensus counts all goroutines except the caller. It formats no text, and so is much cheaper than a stack dump.
func TakeCensus() Census {
	stacks := map[runtime.StackRecord]int{}
	for _, stack := range profile()[1:] {
		stacks[stack]++
	}

	census := Census{}
	for stack, count := range stacks {
		frames := framesOf(stack.Stack())
		slices.Reverse(frames)
		if i := slices.IndexFunc(frames, Frame.IsUnderTest); i >= 0 {
			census[frames[i].Function] += count
		} else if len(stack.Stack()) == len(stack.Stack0) {
			census["too deep to tell"] += count
		}
	}
	return census
}

// Exceeds reports whether c has more goroutines than an earlier census for any function.
func (c Census) Exceeds(earlier Census) bool {
	for function, count := range c {
		if count > earlier[function] {
			return true
		}
	}
	return false
}

// IsOnlyCalledFrom reports whether every goroutine that is executing the named function called it from the given [Site]. It needs no stack
// dump.
func IsOnlyCalledFrom(function, site string) bool {
	isInFunction := func(returnAddress uintptr) bool { return runtime.FuncForPC(returnAddress-1).Name() == function }
	for _, record := range profile() {
		stack := record.Stack()
		if slices.ContainsFunc(stack, isInFunction) && Site(framesOf(stack)) != site {
			return false
		}
	}
	return true
}

// profile returns the innermost calls of each goroutine, the caller first.
func profile() []runtime.StackRecord {
	for size := runtime.NumGoroutine(); ; {
		stacks := make([]runtime.StackRecord, size)
		n, ok := runtime.GoroutineProfile(stacks)
		if ok {
			return stacks[:n]
		}
		size = n
	}
}
