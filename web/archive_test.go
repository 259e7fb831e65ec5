package web

import (
	"context"
	"fmt"
	"iter"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestArchiveRoutes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a, err := archive.Open(t.TempDir(), nil)
		if err != nil {
			t.Fatal(err)
		}
		store, w, opts := memory.New(), archive.NewWriter(a, nil), core.Options{Logger: slog.New(slog.DiscardHandler)}
		w.Attach(&opts)
		s, _ := core.New(store, &opts)
		text := strings.Repeat("fine\n", 10_000) + "\x1b[31mERROR\x1b[0m\n"
		s.Handle("work", func(_ context.Context, run core.Run) error { _, err := fmt.Fprint(run.Output(), text); return err })
		b := &fixture{t: t, s: s, handler: Handler(s, &Options{Trust: everybody, Archive: archive.NewFinder(store, nil)})}
		if r := b.send("GET", "/api/v1/runs/team~a/log", ""); r.Code != http.StatusNotFound || !strings.Contains(r.Body.String(), "--archive") {
			t.Errorf("without an archive: %d %s", r.Code, r.Body)
		}
		b.put(core.Job{ID: "team/a", Handler: "work", Schedule: core.Every(time.Minute)})
		ctx, stop := context.WithTimeout(t.Context(), 150*time.Second)
		defer stop()
		w.Start(ctx, s, store)
		s.Run(ctx)
		w.Close(t.Context())
		defer store.Close()
		for path, want := range map[string]string{
			"runs/team~a/output":                `"cut":"last 16 KiB of 50.0 kB"`,
			"runs/team~a/log?line=7&limit=1":    `"lines":[{"number":7,"text":"fine"}]`,
			"runs/team~a/log?q=error":           `"lines":[{"number":10001,"text":"ERROR"}]`,
			"runs/team~a/log?q=error&context=1": `"styled":[{"number":10000,"spans":[{"text":"fine"}],"context":true},{"number":10001,"spans":[{"color":"#cd0000","text":"ERROR","match":true}]}]`,
			"runs/team~a/log?context=11":        `"field":"context"`,
			"runs/team~a/log?context=x":         `"field":"context"`,
			"runs/team~a/output?":               `{"color":"#cd0000","text":"ERROR"}]`,
			"runs/team~a/log?line=0":            `"status":422`,
			"runs/team~a/log?attempt=2":         `"status":404`,
			"runs/other/log/download":           `"status":404`,
			"runs/team~a/log/download":          text,
		} {
			if got := b.send("GET", "/api/v1/"+path, "").Body.String(); !strings.Contains(got, want) {
				t.Errorf("%s: %.300s", path, got)
			}
		}
		fires, after := map[any]bool{}, ""
		for range 5 {
			page := b.read("GET", "/api/v1/jobs/team~a/archived-runs?limit=1&after="+after, "")
			fires[page["runs"].([]any)[0].(map[string]any)["fire"]] = true
			if after = page["after"].(string); after == "" {
				break
			}
		}
		if job, _ := s.Job(t.Context(), "team/a"); len(fires) < 2 || uint64(len(fires)) != job.Counts.Succeeded || after != "" {
			t.Errorf("the pages have the fire times %v; the counts are %+v", fires, job.Counts)
		}
	})
}

// A partlyBroken has one outcome, and another archive that cannot be read.
type partlyBroken struct{ archive.Reader }

func (partlyBroken) Missing(context.Context, archive.OutcomeQuery) ([]string, error) { return nil, nil }

func (partlyBroken) Outcomes(_ context.Context, q archive.OutcomeQuery) iter.Seq2[core.Outcome, error] {
	return func(yield func(core.Outcome, error) bool) {
		now := time.Now()
		if yield(core.Outcome{Job: q.Job, Fire: now, Kind: core.Succeeded, Started: now, Ended: now}, nil) {
			yield(core.Outcome{}, archive.ErrIncomplete)
		}
	}
}

func TestBrokenArchiveBecomesANote(t *testing.T) {
	store := memory.New()
	defer store.Close()
	s, _ := core.New(store, nil)
	b := &fixture{t: t, s: s, handler: Handler(s, &Options{Trust: everybody, Archive: partlyBroken{}})}
	for path, want := range map[string]string{"archived-runs": `"kind":"succeeded"`, "durations": `"succeeded":1`} {
		got := b.send("GET", "/api/v1/jobs/a/"+path, "").Body.String()
		if !strings.Contains(got, want) || !strings.Contains(got, `"notes":["an archive could not be read"]`) {
			t.Errorf("%s: %s", path, got)
		}
	}
}
