package core

import (
	"runtime/debug"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core/internal/report"
)

// TestPanicErrorStartsAtPanicSite checks that a panic's stack trace starts with the function that
// panicked.
func TestPanicErrorStartsAtPanicSite(t *testing.T) {
	t.Parallel()
	for name, f := range map[string]func(){
		"a value":  func() { panic("boom") },
		"an index": func() { _ = "abc"[strings.Index("a", "b"):] },
		"again": func() {
			defer func() { panic(recover()) }()
			panic("boom")
		},
	} {
		lines := strings.Split(textOfPanic(f), "\n")
		if !strings.HasPrefix(lines[0], "panic: ") || !strings.Contains(lines[1], "TestPanicErrorStartsAtPanicSite") {
			t.Errorf("%s: %q", name, lines[:min(4, len(lines))])
		}
	}
}

func textOfPanic(f func()) (text string) {
	defer func() { text = report.PanicError(recover(), debug.Stack()).Error() }()
	f()
	return ""
}
