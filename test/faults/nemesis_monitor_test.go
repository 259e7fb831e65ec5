package faults_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// The intervals are shorter than a deployment's, so that requests meet even the short faults.
const (
	probeInterval  = time.Second
	scrapeInterval = 3 * time.Second
)

// A monitor sends readiness probes and metric scrapes to one process.
type monitor struct {
	t      *testing.T
	pod    string
	client *http.Client
	totals *monitorTotals
	stop   func()
}

// monitorTotals counts the responses of all processes.
type monitorTotals struct{ ready, unready, scrapes atomic.Int64 }

func (m *monitorTotals) String() string {
	return fmt.Sprintf("%d probes ready, %d not ready, %d scrapes", m.ready.Load(), m.unready.Load(), m.scrapes.Load())
}

// startMonitor polls the process that serves HTTP on the socket, until stop is called.
func startMonitor(t *testing.T, pod, socket string, totals *monitorTotals) *monitor {
	t.Helper()
	transport := &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", socket)
		},
	}
	m := &monitor{t: t, pod: pod, totals: totals, client: &http.Client{Transport: transport, Timeout: 10 * time.Second}}

	ctx, cancel := context.WithCancel(t.Context())
	var polls sync.WaitGroup
	polls.Go(func() { pollEvery(ctx, probeInterval, m.probe) })
	polls.Go(func() { pollEvery(ctx, scrapeInterval, m.scrape) })
	m.stop = func() {
		cancel()
		polls.Wait()
	}
	t.Cleanup(m.stop)
	return m
}

func pollEvery(ctx context.Context, interval time.Duration, request func(context.Context) bool) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(interval):
			request(ctx) // a fault may make the pod unhealthy
		}
	}
}

// probe reports whether the pod is ready.
func (m *monitor) probe(ctx context.Context) bool {
	switch status, body, err := m.get(ctx, "/readyz"); {
	case err != nil: // the process is starting, frozen or dead
	case status == http.StatusOK:
		m.totals.ready.Add(1)
		return true
	case status == http.StatusServiceUnavailable:
		m.totals.unready.Add(1)
	default:
		m.t.Errorf("%s answered a readiness probe with status %d: %s", m.pod, status, body)
	}
	return false
}

// scrape reports whether the pod's metrics show that it can read the store.
func (m *monitor) scrape(ctx context.Context) bool {
	status, body, err := m.get(ctx, "/metrics")
	if err != nil {
		return false
	}
	m.totals.scrapes.Add(1)
	if status != http.StatusOK {
		m.t.Errorf("%s answered a scrape with status %d: %s", m.pod, status, body)
	}
	return strings.Contains(body, "\nbelfry_store_up 1\n")
}

func (m *monitor) get(ctx context.Context, path string) (status int, body string, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://localhost"+path, http.NoBody)
	if err != nil {
		return 0, "", err
	}
	response, err := m.client.Do(request)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return response.StatusCode, string(text), err
}

// checkMonitors checks that every pod reports good health once the faults have ended.
func (n *nemesis) checkMonitors() {
	for i := range n.home.pods {
		waitfor.Condition(n.t, fmt.Sprintf("pod %d is ready and its metrics show the store as up", i), func() bool {
			n.tick()
			m := n.home.pods[i].monitor
			return m.probe(n.t.Context()) && m.scrape(n.t.Context())
		})
	}
}
