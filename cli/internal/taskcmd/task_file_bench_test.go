package taskcmd

import (
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
)

// BenchmarkCheckFile measures the first pass over a file of 100 tasks.
func BenchmarkCheckFile(b *testing.B) {
	defaults, err := newTaskDefaults(core.Task{Handler: "mail"})
	if err != nil {
		b.Fatal(err)
	}
	file := &taskFile{name: "f", defaults: defaults}
	text := strings.Repeat(`{"id": "welcome-42", "retry": {"max": 3}, "payload": {"user": 42}}`+"\n", 100)
	b.ReportAllocs()
	for b.Loop() {
		if _, err := file.check(strings.NewReader(text)); err != nil {
			b.Fatal(err)
		}
	}
}
