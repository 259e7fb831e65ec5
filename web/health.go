package web

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/belfry-io/belfry/internal/health"
)

// requestTimeout limits how long an API request waits for the store.
const requestTimeout = 15 * time.Second

func healthy(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") }

// ready serves /readyz, which reports whether the store accepts requests. It names the cause of a
// failure without the store's own message, because the endpoint is unauthenticated.
func (a *api) ready(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout/3)
	defer cancel()
	if _, err := a.s.Now(ctx); err != nil {
		w.Header().Set("Retry-After", "5")
		p := health.Outage(err)
		http.Error(w, p.Cause+"; "+p.Remedy, http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, "ready")
}
