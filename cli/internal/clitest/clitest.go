package clitest

import (
	"context"
	"testing"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
)

// StartPod starts a pod that runs work as the handler named "work". The returned function stops the
// pod and waits for it to exit.
func StartPod(t *testing.T, store *memory.Store, name string, work core.Handler) (s *core.Scheduler, stop func()) {
	t.Helper()
	s, err := core.New(store.Connect(), &core.Options{Name: name, OnEvent: func(core.Event) {}})
	if err != nil {
		t.Fatal(err)
	}
	s.Handle("work", work)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	return s, func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
}
