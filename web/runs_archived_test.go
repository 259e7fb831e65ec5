package web

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// archiveHistory runs hourly jobs that keep one outcome for five hours, from midnight. The first fire
// time of team/skipped is skipped in advance.
func archiveHistory(t *testing.T, store core.Store, work core.Handler) *core.Scheduler {
	t.Helper()
	a, err := archive.Open(t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	w, opts := archive.NewWriter(a, nil), core.Options{Name: "p", Logger: slog.New(slog.DiscardHandler)}
	w.Attach(&opts)
	s, err := core.New(store, &opts)
	if err != nil {
		t.Fatal(err)
	}
	s.Handle("work", work)
	for _, id := range []string{"team/quick", "team/slow", "team/skipped", "team/deleted", "team/recreated", "other/kept", "other/deleted"} {
		if err := s.Put(t.Context(), core.Job{ID: id, Handler: "work", Schedule: core.Every(time.Hour).From(time.Now().Add(time.Hour)), Keep: 1}); err != nil {
			t.Fatal(err)
		}
	}
	ctx, stop := context.WithTimeout(t.Context(), 5*time.Hour+30*time.Minute)
	defer stop()
	w.Start(ctx, s, store)
	time.AfterFunc(time.Minute, func() {
		b := &fixture{t: t, handler: Handler(s, &Options{Trust: everybody, Logger: opts.Logger})}
		b.read("POST", "/api/v1/jobs/team~skipped/skips", "{}")
	})
	s.Run(ctx)
	w.Close(t.Context())
	return s
}

func TestHeavy_RunIsExplainedFromTheArchive(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		store := memory.New()
		defer store.Close()
		s := archiveHistory(t, store, func(_ context.Context, run core.Run) error {
			if run.Job == "team/slow" {
				time.Sleep(5 * time.Minute)
			}
			_, err := fmt.Fprint(run.Output(), "copied at ", run.Fire.UTC().Format("15:04"))
			return err
		})
		for _, id := range []string{"team/deleted", "team/recreated", "other/deleted"} {
			if err := s.Delete(t.Context(), id); err != nil {
				t.Fatal(err)
			}
		}
		b := &fixture{t: t, s: s, handler: Handler(s, &Options{Trust: everybody, Archive: archive.NewFinder(store, nil)})}
		b.put(hourly("team/recreated", "work"))
		secret, err := admin.New(s).CreateToken(t.Context(), admintype.Token{Name: "team", Role: admintype.RoleViewer, Prefixes: []string{"team/"}})
		if err != nil {
			t.Fatal(err)
		}
		check := func(run string, status int, texts ...string) {
			t.Helper()
			got := b.send("GET", "/api/v1/runs/"+run, "", "Authorization", "Bearer "+secret)
			for _, text := range texts {
				if got.Code != status || !strings.Contains(got.Body.String(), text) {
					t.Errorf("%s: want %d with %s, got %d %s", run, status, text, got.Code, got.Body)
				}
			}
		}
		const one = "@2000-01-01T01:00:00Z"
		for _, job := range []string{"team~quick", "team~slow", "team~deleted", "team~recreated"} {
			check(job+one, http.StatusOK, `"verdict":"succeeded"`, `"text":"copied at 01:00"`, `"text":"by p`)
		}
		check("team~skipped"+one, http.StatusOK, `"verdict":"skipped-misfire"`)
		check("team~quick@2000-01-01T01:30:00Z", http.StatusOK, `"verdict":"no fire time"`, "the archive has no outcome for this time either")
		check("team~unknown"+one, http.StatusNotFound, "not found")
		check("other~kept"+one, http.StatusForbidden, "forbidden")
		check("other~deleted"+one, http.StatusForbidden, "forbidden")

		b.handler = Handler(s, &Options{Trust: everybody, Archive: partlyBroken{}})
		check("team~quick"+one, http.StatusOK, `"verdict":"no longer known"`, "an archive could not be read")
		b.handler = Handler(s, &Options{Trust: everybody})
		check("team~quick"+one, http.StatusOK, `"verdict":"no longer known"`, "the pods have an archive, but this server does not read it")
	})
}
