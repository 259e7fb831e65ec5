package main

import (
	"context"
	"log"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestJobRepeatsAndTaskRunsOnce(t *testing.T) {
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged) // the destination of slog's default logger

	bubble.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 62*time.Second)
		defer cancel()
		if err := run(ctx); err != nil {
			t.Fatal(err)
		}
	})

	for name, want := range map[string]int{"world": 12, "Ann": 1} {
		if got := strings.Count(logged.String(), "name="+name); got != want {
			t.Errorf("%s was greeted %d times, want %d:\n%s", name, got, want, logged.String())
		}
	}
}
