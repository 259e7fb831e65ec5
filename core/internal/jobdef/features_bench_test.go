package jobdef

import (
	"testing"

	"github.com/belfry-io/belfry/core/internal/content"
)

// BenchmarkEncodeTask measures the two encodings of a new task, and the part of each that lists the
// task's features.
func BenchmarkEncodeTask(b *testing.B) {
	task := usualTask()
	task.Payload = PayloadOf(content.RawJSON([]byte(`{"user":42}`)))
	b.Run("compact", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if _, ok := EncodeCompact(NewSpec(task.Job, task.Rev)); !ok {
				b.Fatal("the task has no compact form")
			}
		}
	})
	b.Run("json", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if _, err := EncodeSpec(NewSpec(task.Job, task.Rev)); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("features", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			task.Features()
		}
	})
}
