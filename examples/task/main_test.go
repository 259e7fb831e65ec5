package main

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestTaskRunsOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var logged strings.Builder
		s, err := core.New(memory.New(), &core.Options{Logger: slog.New(slog.NewTextHandler(&logged, nil))})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := serve(ctx, s); err != nil {
			t.Fatal(err)
		}
		if runs := strings.Count(logged.String(), "user=ann"); runs != 1 {
			t.Errorf("the task ran %d times, want once:\n%s", runs, logged.String())
		}
	})
}
