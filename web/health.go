package web

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/health"
)

// requestTimeout limits how long an API request waits for the store.
const requestTimeout = 15 * time.Second

// A readiness check waits briefly for a session, because a pod that has just started has none yet.
const (
	readyWait = 2 * time.Second
	readyPoll = 20 * time.Millisecond
)

func healthy(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") }

// ready serves /readyz, which reports whether the store accepts requests. A pod must also be ready
// itself. The response names the cause of a failure without the store's own message, because the
// endpoint is unauthenticated.
func (a *api) ready(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout/3)
	defer cancel()
	if _, err := a.s.Now(ctx); err != nil {
		p := health.Outage(err)
		notReady(w, p.Cause+"; "+p.Remedy.String())
		return
	}
	if (a.opts.Pod || a.s.Started()) && !a.awaitPod(ctx) {
		notReady(w, "the pod is starting, has stopped or cannot write to the store; check the pod's log")
		return
	}
	fmt.Fprintln(w, "ready")
}

func notReady(w http.ResponseWriter, reason string) {
	w.Header().Set("Retry-After", "5")
	http.Error(w, reason, http.StatusServiceUnavailable)
}

// awaitPod reports whether the pod is ready, or becomes ready within readyWait.
func (a *api) awaitPod(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, readyWait)
	defer cancel()
	for !a.s.Ready() {
		if !ctxtime.Sleep(ctx, readyPoll) {
			return false
		}
	}
	return true
}
