package compat_test

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// The queue of each receiver holds a copy of each job's labels. Random labels do not compress well, so
// these numbers give a notification state of about 1.5 MiB.
const (
	noisyJobs      = 40
	noisyLabels    = 32
	noisyReceivers = 8
)

// An inbox is a set of notification receivers, one for each path. It refuses messages until
// accept is called.
type inbox struct {
	mu      sync.Mutex
	open    bool
	refused bool
	labels  map[string][]map[string]string // of each failure notice, by path and job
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

func (b *inbox) accept() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.open = true
}

// await waits until ok, which runs with the lock held, returns true.
func (b *inbox) await(t *testing.T, description string, ok func() bool) {
	t.Helper()
	waitfor.Condition(t, description, func() bool {
		b.mu.Lock()
		defer b.mu.Unlock()
		return ok()
	})
}

// testSplitNotifications checks that the current version delivers the notices that the release has
// queued in a state that is split across records.
func testSplitNotifications(t *testing.T, released, current string) {
	x, box := newScenario(t, redisStore(t)), &inbox{labels: map[string][]map[string]string{}}
	server := httptest.NewServer(box)
	t.Cleanup(server.Close)
	var config strings.Builder
	config.WriteString("receivers:\n")
	for i := range noisyReceivers {
		fmt.Fprintf(&config, "  - {url: \"%s/%d\", body: \"{{json .Notices}}\"}\n", server.URL, i)
	}
	file := filepath.Join(x.dir, "notify.yaml")
	write(t, file, config.String())
	labels := x.failNoisyJobs(released)

	p := startServing(t, released, x.s, "old", "--notify-file", file)
	x.do(released, "job run belfry:notify")
	box.await(t, "the release tries to deliver", func() bool { return box.refused })
	stop(p)
	chunks, err := x.open().List(t.Context(), core.ListQuery{Prefix: "notify/chunk/", Limit: core.MaxBatch})
	if err != nil || len(chunks) < 2 {
		t.Fatalf("the release has not split its state: %d chunks, %v", len(chunks), err)
	}
	// Without the jobs, the notices can only come from the stored state.
	x.do(released, "job delete --prefix noisy- --yes\njob delete belfry:notify")
	box.accept()

	p = startServing(t, current, x.s, "new", "--notify-file", file)
	x.do(current, "job run belfry:notify")
	box.await(t, "all notices are delivered", func() bool { return len(box.labels) >= noisyJobs*noisyReceivers })
	stop(p)
	server.Close()
	for key, got := range box.labels {
		if _, job, _ := strings.Cut(key, " "); len(got) != 1 || !maps.Equal(got[0], labels[job]) {
			t.Errorf("%s: got %d notices, want one with the job's labels", key, len(got))
		}
	}
}

// failNoisyJobs lets jobs with large labels fail once. It returns the labels by job.
func (x *scenario) failNoisyJobs(bin string) map[string]map[string]string {
	x.t.Helper()
	all := map[string]map[string]string{}
	var jobs []any
	for i := range noisyJobs {
		id, labels := fmt.Sprint("noisy-", i), map[string]string{}
		for k := range noisyLabels {
			text := make([]byte, 150)
			_, _ = rand.Read(text)
			labels[fmt.Sprint("label-", k)] = base64.RawURLEncoding.EncodeToString(text)
		}
		all[id] = labels
		jobs = append(jobs, map[string]any{
			"id": id, "schedule": "every 1s", "max_runs": 1, "misfire": map[string]any{"after": "1h"},
			"handler": "exec", "payload": map[string]any{"argv": []string{"false"}}, "labels": labels,
		})
	}
	text, err := json.Marshal(map[string]any{"jobs": jobs})
	x.check(err)
	write(x.t, filepath.Join(x.dir, "noisy.json"), string(text))
	x.do(bin, "job import DIR/noisy.json")
	p := startServing(x.t, bin, x.s, "worker")
	s := x.scheduler()
	for id := range all {
		waitfor.Condition(x.t, id+" has failed", func() bool {
			job, err := s.Job(x.t.Context(), id)
			return err == nil && len(job.Recent) > 0
		})
	}
	stop(p)
	return all
}
