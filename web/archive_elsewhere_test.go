package web

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// TestLogsLinkToTheirMachines runs three attempts on three machines. The server sees only the
// directory of the first machine.
func TestLogsLinkToTheirMachines(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store := memory.New()
		defer store.Close()
		client, _ := core.New(store, nil)
		b := &fixture{t: t, s: client, handler: Handler(client, &Options{Trust: everybody, Archive: archive.NewFinder(store, nil)})}
		b.put(core.Job{ID: "team/a", Handler: "work", Schedule: core.Manual(), Retry: core.Retry{Max: 2, Delay: time.Minute}})
		if _, err := client.RunNow(t.Context(), "team/a"); err != nil {
			t.Fatal(err)
		}
		for _, host := range []string{"one", "two", "three"} {
			dir := t.TempDir()
			a, _ := archive.Open(dir, nil)
			w := archive.NewWriter(a, &archive.WriterOptions{Host: host, Dashboard: "https://" + host + ".example"})
			opts := core.Options{Name: host, Logger: slog.New(slog.DiscardHandler)}
			w.Attach(&opts)
			s, _ := core.New(store, &opts)
			ctx, stop := context.WithCancel(t.Context())
			s.Handle("work", func(_ context.Context, run core.Run) error {
				defer stop()
				fmt.Fprintln(run.Output(), "output of", host)
				return errors.New("failed")
			})
			w.Start(ctx, s, store)
			if err := errors.Join(s.Run(ctx), w.Close(t.Context())); err != nil {
				t.Fatal(err)
			}
			if host != "one" {
				os.RemoveAll(dir)
			}
		}
		if r := b.send("GET", "/api/v1/runs/team~a/log?attempt=1", ""); !strings.Contains(r.Body.String(), "output of one") {
			t.Errorf("the local log: %s", r.Body)
		}
		for path, host := range map[string]string{"log?attempt=2": "two", "log/download?attempt=3": "three", "log": "three"} {
			r := b.send("GET", "/api/v1/runs/team~a/"+path, "")
			linked := strings.Contains(r.Body.String(), `"url":"https://`+host+`.example/#/log/team~a?attempt=`)
			if r.Code != http.StatusNotFound || !linked || !strings.Contains(r.Body.String(), `"certain":true`) {
				t.Errorf("%s: %d %s", path, r.Code, r.Body)
			}
		}
	})
}
