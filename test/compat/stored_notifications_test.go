package compat_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"

	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// The queue of each receiver holds a copy of each job's labels. With random labels, these numbers give a
// notification state of about 1.5 MiB, which is split across records.
const (
	noisyJobs      = 40
	noisyLabels    = 32
	noisyReceivers = 8
)

// labelsOf returns the labels of a noisy job, each followed by the result of noise.
func labelsOf(job string, noise func() string) map[string]string {
	labels := map[string]string{}
	for i := range noisyLabels {
		labels[fmt.Sprint("label-", i)] = fmt.Sprint(job, "/", i, noise())
	}
	return labels
}

// An inbox is a set of notification receivers, one for each path.
type inbox struct {
	mu      sync.Mutex
	open    bool // whether it accepts messages
	refused bool
	labels  map[string][]map[string]string // of each failure notice, by path and job
}

// startInbox starts the receivers, and names them in notify.yaml.
func (x *scenario) startInbox(open bool) *inbox {
	box := &inbox{open: open, labels: map[string][]map[string]string{}}
	server := httptest.NewServer(box)
	x.t.Cleanup(server.Close)
	var config strings.Builder
	config.WriteString("receivers:\n")
	for i := range noisyReceivers {
		fmt.Fprintf(&config, "  - {url: \"%s/%d\", body: \"{{json .Notices}}\"}\n", server.URL, i)
	}
	x.write("notify.yaml", config.String())
	return box
}

func (b *inbox) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var notices []struct {
		Job    string            `json:"job"`
		Kind   string            `json:"kind"`
		Labels map[string]string `json:"labels"`
	}
	if err := json.NewDecoder(r.Body).Decode(&notices); err != nil || !b.open {
		b.refused = true
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	for _, n := range notices {
		if n.Kind == "failing" {
			key := r.URL.Path + " " + n.Job
			b.labels[key] = append(b.labels[key], n.Labels)
		}
	}
}

// notifyUntil runs a pod that sends notifications, until ok returns true. ok runs with the inbox locked.
func (x *scenario) notifyUntil(bin, pod string, b *inbox, description string, ok func() bool) {
	x.t.Helper()
	p := x.start(bin, "pod --notify-file notify.yaml --name "+pod)
	waitfor.Condition(x.t, "the pod has stored its job", func() bool { return call(x.t, bin, x.dir, x.s.client, "job run belfry:notify").code == 0 })
	waitfor.Condition(x.t, description, func() bool {
		b.mu.Lock()
		defer b.mu.Unlock()
		return ok()
	})
	p.Stop()
}

// checkNotifications checks that the current version delivers the notices that the release has queued
// in a state that is split across records. The jobs are gone, so the notices have no other source.
func (f *fixture) checkNotifications() {
	f.scenario = f.loadRedis("redis")
	box := f.startInbox(true)
	f.notifyUntil(f.bin, "reader", box, "all notices are delivered", func() bool { return len(box.labels) >= noisyJobs*noisyReceivers })
	box.mu.Lock()
	defer box.mu.Unlock()
	for key, got := range box.labels {
		if _, job, _ := strings.Cut(key, " "); len(got) != 1 || !maps.Equal(got[0], labelsOf(job, func() string { return "" })) {
			f.t.Errorf("%s: got %d notices, want one with the job's labels", key, len(got))
		}
	}
}
