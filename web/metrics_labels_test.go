package web

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
)

// Scheduler.Handle accepts any name, and every pod declares the handlers of its peers.
func TestInvalidHandlerNameBreaksNoScrape(t *testing.T) {
	t.Parallel()
	m := NewMetrics()
	m.declare([]string{"caf\xe9", "caf\xe8", "mail"})
	m.Observe(core.Event{Kind: core.EventRetry, Handler: "caf\xe9"})
	w := httptest.NewRecorder()
	m.handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", http.NoBody))
	for _, want := range []string{"belfry_retries_total{handler=\"caf\uFFFD\"} 1", `belfry_retries_total{handler="mail"} 0`} {
		if !strings.Contains(w.Body.String(), want) {
			t.Errorf("the scrape lacks %s", want)
		}
	}
}
