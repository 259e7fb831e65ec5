package collector

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/belfry-io/belfry/core"
)

// Scheduler.Handle accepts any name, and every pod declares the handlers of its peers.
func TestInvalidHandlerNameBreaksNoScrape(t *testing.T) {
	t.Parallel()
	m := newCollector()
	m.declare([]string{"caf\xe9", "caf\xe8", "mail"})
	m.Observe(core.Event{Kind: core.EventRetry, Handler: "caf\xe9"})
	w := httptest.NewRecorder()
	registry := prometheus.NewRegistry()
	registry.MustRegister(m.local()...)
	promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", http.NoBody))
	for _, want := range []string{"belfry_retries_total{handler=\"caf\uFFFD\"} 1", `belfry_retries_total{handler="mail"} 0`} {
		if !strings.Contains(w.Body.String(), want) {
			t.Errorf("the scrape lacks %s", want)
		}
	}
}

func TestHandlerLabelIsBounded(t *testing.T) {
	t.Parallel()
	m := newCollector()
	for i := range 2 * maxHandlers {
		m.Observe(core.Event{Kind: core.EventRetry, Handler: fmt.Sprint("h", i)})
	}
	if len(m.handlers) != maxHandlers {
		t.Errorf("%d handlers have a label", len(m.handlers))
	}
}

func TestQueueLabelIsBounded(t *testing.T) {
	t.Parallel()
	queues := make([]core.QueueStatus, maxQueues+50)
	for i := range queues {
		queues[i].Name = fmt.Sprint("q", i)
	}
	queues[0].Name = otherQueues
	queues[len(queues)-1] = core.QueueStatus{Name: "served", Pods: 1}
	groups := byQueueLabel(queues)
	if len(groups) != maxQueues || len(groups["served"]) != 1 || len(groups[otherQueues]) != 51 {
		t.Errorf("%d labels, with %d queues in the shared one, and the served queue %v", len(groups), len(groups[otherQueues]), groups["served"])
	}
}
