package runstate

import (
	"fmt"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/stormwatch/stormwatch/internal/redact"
)

// PanicError is the error of a call that panicked: the value, without secrets, and the place of the panic.
type PanicError string

func (p PanicError) Error() string { return "panicked: " + string(p) }

// Catch calls f, which is code from outside the harness, and returns its error, which is a [PanicError] if f panics.
func Catch(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = PanicError(fmt.Sprintf("%s, in %s", redact.Hide(fmt.Sprint(p)), panicLocation()))
		}
	}()
	return f()
}

// panicLocation returns the place of the panic that is being recovered from: the innermost function that is not the runtime's.
func panicLocation() string {
	var callers [32]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(3, callers[:])])
	for {
		frame, more := frames.Next()
		if !strings.HasPrefix(frame.Function, "runtime.") || !more {
			return fmt.Sprintf("%s (%s:%d)", frame.Function, filepath.Base(frame.File), frame.Line)
		}
	}
}
