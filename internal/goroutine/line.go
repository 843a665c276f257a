package goroutine

import (
	"path"
	"runtime"
	"slices"
	"strings"
)

// lines caches the result of CallLine for each stack.
var lines = stackCache{byStack: map[callStack]string{}}

// CallLine returns the line of the user's code that makes the current gRPC call, such as "shop.go:12", or "". It must be called from an
// interceptor. The user's own interceptors do not count.
func CallLine() string {
	var stack callStack
	runtime.Callers(2, stack[:len(stack)-1])
	return lines.get(&stack, func(frames []Frame) string {
		entersGRPC := func(f Frame) bool {
			return f.entersGRPC() || f.Function == "google.golang.org/grpc.(*ClientConn).NewStream"
		}
		return userLine(frames[slices.IndexFunc(frames, entersGRPC)+1:])
	})
}

// LinesCalling returns, for each goroutine that is executing the named function, the line of the user's code that has led there. The line
// is "" if the stack has none. It leaves out the calls that the harness makes itself.
func LinesCalling(function string) (all []string) {
	isInFunction := func(returnAddress uintptr) bool { return runtime.FuncForPC(returnAddress-1).Name() == function }
	for _, record := range profile() {
		stack := record.Stack()
		if i := slices.IndexFunc(stack, isInFunction); i >= 0 {
			frames := framesOf(stack[i:])
			if line := userLine(frames); line != "" || !slices.ContainsFunc(frames, Frame.IsHarness) {
				all = append(all, line)
			}
		}
	}
	return all
}

// userLine returns the innermost line of the user's own module on a stack or, failing that, of a library under test. It ignores the frames
// that have led to the harness, such as the test that has started the run.
func userLine(frames []Frame) string {
	if i := slices.IndexFunc(frames, Frame.IsHarness); i >= 0 {
		frames = frames[:i]
	}
	for _, matches := range []func(Frame) bool{Frame.isInOwnModule, Frame.IsUnderTest} {
		for _, f := range frames {
			if matches(f) && !f.isHelperOfHarness() {
				return path.Base(f.Position)
			}
		}
	}
	return ""
}

// isHelperOfHarness reports whether a frame belongs to a package that the harness shares with the reference manager.
func (f Frame) isHelperOfHarness() bool {
	return strings.HasPrefix(f.Function, "github.com/stormwatch/stormwatch/internal/") && !strings.Contains(f.Position, "_test.go:")
}
