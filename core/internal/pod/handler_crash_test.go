package pod_test

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
)

type pointerError struct{ text string }

func (e *pointerError) Error() string { return e.text }

type panickingError struct{}

func (e panickingError) Error() string { panic(e) }

type panickingUnwrapError struct{}

func (panickingUnwrapError) Error() string { return "wrapper" }
func (panickingUnwrapError) Unwrap() error { panic("unwrap") }

func TestNoHandlerResultCrashesThePod(t *testing.T) {
	var typedNil *pointerError
	for name, tc := range map[string]struct {
		err  error
		want core.OutcomeKind
	}{
		"Permanent(nil)":       {core.Permanent(nil), core.Succeeded},
		"RetryAfter(nil)":      {core.RetryAfter(nil, time.Second), core.Succeeded},
		"typed nil":            {typedNil, core.Succeeded},
		"Permanent(typed nil)": {core.Permanent(typedNil), core.Succeeded},
		"wrapped typed nil":    {fmt.Errorf("work: %w", typedNil), core.Failed},
		"Error panics":         {panickingError{}, core.Failed},
		"Unwrap panics":        {panickingUnwrapError{}, core.Failed},
	} {
		t.Run(name, func(t *testing.T) {
			clustertest.WithPods(t, 1, func(context.Context, core.Run) error { return tc.err }, func(t *testing.T, c *clustertest.Cluster) {
				c.Put(clustertest.Manual("job"))
				c.RunNow("job")
				time.Sleep(5 * time.Second)
				if got := c.Job("job").Recent; len(got) != 1 || got[0].Kind != tc.want {
					t.Errorf("outcomes are %v, want one %s", got, tc.want)
				}
			})
		})
	}
}

func TestBrokenListenerDoesNotCrashThePod(t *testing.T) {
	for name, fail := range map[string]func(){"panic": func() { panic("listener") }, "Goexit": runtime.Goexit} {
		t.Run(name, func(t *testing.T) {
			clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
				var ended atomic.Int64
				s, err := core.New(c.Store.Connect(), &core.Options{Logger: slog.New(slog.DiscardHandler), OnEvent: func(ev core.Event) {
					if ev.Kind == core.EventEnded {
						ended.Add(1)
					}
					fail()
				}})
				c.Must(err)
				s.Handle("work", func(context.Context, core.Run) error { return nil })
				c.Put(core.Job{ID: "job", Handler: "work", Schedule: core.Every(time.Second), MaxRuns: 5})
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
				defer cancel()
				c.Must(s.Run(ctx))
				if n := ended.Load(); n != 5 {
					t.Errorf("the listener received %d outcomes, want 5", n)
				}
			})
		})
	}
}
