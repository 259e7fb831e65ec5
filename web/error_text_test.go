package web

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestErrorsKeepTheirControlCharacters(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store := memory.New()
		defer store.Close()
		s, _ := core.New(store, &core.Options{Logger: slog.New(slog.DiscardHandler)})
		s.Handle("open", func(context.Context, core.Run) error { return errors.New("open a.csv\r: no such file") })
		b := &fixture{t: t, s: s, handler: Handler(s, &Options{Trust: everybody})}
		start := time.Now().UTC().Format(time.RFC3339)
		b.put(core.Job{ID: "a", Handler: "open", Schedule: core.Every(time.Minute)})
		// A task whose retry is due is listed as ready, so the retry must stay far beyond the end of the test.
		tasks := []core.Task{
			{Handler: "open", AtMostOnce: true},
			{Handler: "open", Retry: core.Retry{Max: 1, Delay: time.Hour}},
		}
		if _, err := s.EnqueueAll(t.Context(), tasks); err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithTimeout(t.Context(), 150*time.Second)
		defer stop()
		s.Run(ctx)
		for path, field := range map[string]string{"tasks?state=failed": "error", "tasks?state=retrying": "error", "day/" + start: "text"} {
			got := b.send("GET", "/api/v1/"+path, "").Body.String()
			if !strings.Contains(got, `"`+field+`":"open a.csv\r: no such file"`) {
				t.Errorf("%s: %s", path, got)
			}
		}
	})
}
