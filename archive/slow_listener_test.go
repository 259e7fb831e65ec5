package archive

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// The archive receives its outcomes through the program's listener, so it misses those that the pod drops.
func TestSlowListenerLeavesANote(t *testing.T) {
	for want, takes := range map[string]time.Duration{
		"did not receive up to":     100 * time.Millisecond,
		"pod slow ended or stalled": time.Hour,
	} {
		bubble.Test(t, func(t *testing.T) {
			f := startPod(t, WriterOptions{})
			w := NewWriter(f.Archive, &WriterOptions{SpoolDir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
			opts := core.Options{Name: "slow", Drain: -1, Logger: w.opts.Logger, OnEvent: func(core.Event) { ctxtime.Sleep(t.Context(), takes) }}
			w.Attach(&opts)
			s := must(core.New(f.store, &opts))
			s.Handle("work", func(context.Context, core.Run) error { return nil })
			for range 200 {
				must(s.Enqueue(t.Context(), core.Task{Handler: "work"}))
			}

			began := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			w.Start(ctx, s, f.store)
			check(t, s.Run(ctx))
			check(t, w.Close(t.Context()))
			wantNote(t, NewFinder(f.store, nil), OutcomeQuery{Since: began, Until: began.Add(time.Second)}, want)
		})
	}
}
