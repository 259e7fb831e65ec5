package web

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/clusterwatch"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// follow opens an event stream for path and calls on for each event until on returns true.
func (b *fixture) follow(client *http.Client, path string, on func(kind string, data map[string]any) bool) {
	b.t.Helper()
	ctx, cancel := context.WithCancel(b.t.Context())
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://localhost"+path, http.NoBody)
	if err != nil {
		b.t.Fatal(err)
	}
	r.Header.Set("Accept", "text/event-stream")
	resp, err := client.Do(r)
	if err != nil {
		b.t.Fatal(err)
	}
	defer resp.Body.Close() //nolint:errcheck // the body is only read
	kind := ""
	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		if name, ok := strings.CutPrefix(lines.Text(), "event: "); ok {
			kind = name
		}
		text, ok := strings.CutPrefix(lines.Text(), "data: ")
		if !ok {
			continue
		}
		data := map[string]any{}
		if err := json.Unmarshal([]byte(text), &data); err != nil {
			b.t.Fatal(err)
		}
		if on(kind, data) {
			return
		}
	}
	b.t.Errorf("the stream of %s has ended", path)
}

// TestStreams checks that a stream sends the full response and then only its changes, and that
// /events reports cluster events.
func TestStreams(t *testing.T) {
	t.Parallel()
	bubble.Test(t, checkStreams)
}

func checkStreams(t *testing.T) {
	t.Helper()
	b := newFixture(t, Options{})
	b.put(hourly("a", "work"))
	client := serveInMemory(t, &http.Server{Handler: b.handler, ReadTimeout: time.Second}) // streams must outlive this timeout
	b.follow(client, "/api/v1/jobs/a", func(kind string, data map[string]any) bool {
		switch kind {
		case "state":
			if data["id"] != "a" || data["now"] == nil {
				t.Errorf("state: %v", data)
			}
			b.read("PUT", "/api/v1/jobs/a/pause", `{"reason": "x"}`)
		case "change":
			if data["id"] != nil {
				t.Errorf("unchanged members were sent again: %v", data)
			}
			return data["paused"] != nil
		}
		return false
	})
	begun, seen := false, []string{}
	b.follow(client, "/api/v1/events", func(kind string, data map[string]any) bool {
		if !begun { // the first event confirms that the stream has its starting snapshot
			begun = true
			b.put(core.Job{ID: "new", Handler: "work", Schedule: hourly("", "").Schedule})
			b.read("POST", "/api/v1/jobs/new/runs", "")
			return false
		}
		if data["job"] == "new" {
			seen = append(seen, kind)
		}
		return data["job"] == "new" && kind == "ended"
	})
	if seen[0] != "added" {
		t.Errorf("events: %v", seen)
	}
	b.follow(client, "/api/v1/schedules/preview?text=@daily&from=2000-01-01T00:00:00Z", func(kind string, _ map[string]any) bool { return kind == "now" })
}

// TestEventsMissNoEnd checks that fire times that have already left the job's history are still
// reported as a count.
func TestEventsMissNoEnd(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.put(core.Job{ID: "often", Handler: "work", Schedule: core.Every(time.Second), Keep: 3})
		f := newSnapshotCache(clusterwatch.NewReader(admin.New(b.s), nil))
		readSnapshot := func() *snapshot {
			time.Sleep(time.Minute)
			x, err := f.get(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			return x
		}
		was, named, reported := readSnapshot(), 0, map[core.OutcomeKind]int{}
		now := readSnapshot()
		for _, ev := range eventsBetween(was, now) {
			if ev.Outcome == nil {
				continue
			}
			reported[*ev.Outcome] += ev.Count
			if !ev.Fire.IsZero() {
				named++
			}
		}
		ended := now.Jobs[0].Counts.Succeeded - was.Jobs[0].Counts.Succeeded
		if reported[core.Succeeded] != int(ended) || ended < 59 || named != 3 {
			t.Errorf("%d ended, %v were reported, %d of them individually", ended, reported, named)
		}
	})
}

func TestShutdownEndsStreams(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		server := &http.Server{Handler: newFixture(t, Options{}).handler, ReadTimeout: time.Second}
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost/api/v1/events", http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		resp, err := serveInMemory(t, server).Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		go io.Copy(io.Discard, resp.Body)

		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if err := server.Shutdown(ctx); err != nil {
			t.Error(err)
		}
	})
}
