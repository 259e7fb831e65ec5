package report

import (
	"bytes"
	"fmt"
	"reflect"
)

// PanicError converts a handler's panic to an error. Stored errors are truncated, so the stack
// trace starts at the frame that panicked.
func PanicError(value any, stack []byte) (err error) {
	defer func() {
		if recover() != nil { // formatting the value panicked too
			err = fmt.Errorf("panic with an unprintable value of type %T; stack trace:\n%s", value, trimPanicFrames(stack))
		}
	}()
	if cause, ok := value.(error); ok && !IsNil(cause) {
		return fmt.Errorf("panic: %w\n%s", cause, trimPanicFrames(stack))
	}
	return fmt.Errorf("panic: %v\n%s", value, trimPanicFrames(stack))
}

// trimPanicFrames removes the frames of the runtime and of this package from the top of a stack
// trace. Each frame takes two lines.
func trimPanicFrames(stack []byte) []byte {
	at := bytes.LastIndex(stack, []byte("\npanic("))
	if at < 0 {
		return stack
	}
	rest := stack[at+1:]
	for bytes.HasPrefix(rest, []byte("panic(")) || bytes.HasPrefix(rest, []byte("runtime.")) {
		for range 2 {
			_, rest, _ = bytes.Cut(rest, []byte("\n"))
		}
	}
	if len(rest) == 0 {
		return stack
	}
	return rest
}

// IsNil reports whether err is nil or holds a nil pointer.
func IsNil(err error) bool {
	if err == nil {
		return true
	}
	v := reflect.ValueOf(err)
	return v.Kind() == reflect.Pointer && v.IsNil()
}
