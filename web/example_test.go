package web_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/web"
)

// This example mounts the dashboard and the API in an application that has its own authentication.
func ExampleHandler() {
	s, err := core.New(memory.New(), nil)
	if err != nil {
		fmt.Println(err)
		return
	}
	mux := http.NewServeMux()
	mux.Handle("/belfry/", http.StripPrefix("/belfry", web.Handler(s, &web.Options{
		User: func(r *http.Request) (name string, write bool) {
			name, _, _ = r.BasicAuth() // a reverse proxy has already verified the password
			return name, name == "ann"
		},
	})))
	w := httptest.NewRecorder()
	mux.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/belfry/api/v1/jobs", http.NoBody)) //nolint:noctx // the example needs no context
	fmt.Println(w.Code, w.Header().Get("Content-Type"))
	// Output: 200 application/json
}

// This example collects metrics in the program's own registry and keeps the event log.
func ExampleMetrics() {
	var log bytes.Buffer
	store, logger, registry := memory.New(), slog.New(slog.NewTextHandler(&log, nil)), prometheus.NewRegistry()

	metrics := web.NewMetrics()
	s, err := core.New(store, &core.Options{Logger: logger, LogEvents: true, OnEvent: metrics.Observe})
	if err != nil {
		fmt.Println(err)
		return
	}
	registry.MustRegister(metrics.Of(s))

	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	s.Handle("report", func(context.Context, core.Run) error {
		stop()
		return errors.New("out of paper")
	})
	if err := s.Put(ctx, core.Job{ID: "report", Schedule: core.Every(time.Second)}); err != nil {
		fmt.Println(err)
		return
	}
	if err := s.Run(ctx); err != nil {
		fmt.Println(err)
	}
	fmt.Println("logged:", strings.Contains(log.String(), "out of paper"))
	families, err := registry.Gather()
	for _, f := range families {
		if f.GetName() == "belfry_start_delay_seconds" {
			fmt.Println("counted:", f.GetMetric()[0].GetHistogram().GetSampleCount() > 0, err)
		}
	}
	// Output:
	// logged: true
	// counted: true <nil>
}
