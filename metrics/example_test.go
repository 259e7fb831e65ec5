package metrics_test

import (
	"fmt"
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/metrics"
)

func Example() {
	store, logger := memory.New(), slog.Default()
	defer store.Close()

	collector := metrics.New()
	s, err := core.New(store, &core.Options{Logger: logger, LogEvents: true, OnEvent: collector.Observe})
	if err != nil {
		panic(err)
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(collector.Of(s))

	families, err := registry.Gather()
	if err != nil {
		panic(err)
	}
	for _, family := range families {
		if family.GetName() == "belfry_store_up" {
			fmt.Println(family.GetName(), family.GetMetric()[0].GetGauge().GetValue())
		}
	}
	// Output: belfry_store_up 1
}
