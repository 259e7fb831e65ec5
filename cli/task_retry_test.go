package cli

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/cli/handlers"
	"github.com/belfry-io/belfry/core"
)

func TestRetryCommandsKeepTheOrder(t *testing.T) {
	t.Parallel()
	for command, retry := range map[string]core.Retry{
		"task retry --failed":                            {Max: -1},
		"task retry --group acme --yes":                  {Max: -1},
		"task retry --state retrying --group acme --yes": {Delay: time.Hour},
	} {
		withSite(t, func(x *site) {
			restartPod(x)
			x.inject(siteFaults{work: failAlways})
			for i, id := range []string{"c", "b", "a"} {
				x.enqueue(1, core.Task{ID: id, Group: "acme", Ordered: true, Retry: retry, Retention: time.Duration(30-i) * 24 * time.Hour})
			}
			x.wait(10 * time.Second)

			ran := make(chan string, 10)
			x.inject(siteFaults{work: func(_ context.Context, run core.Run) error {
				ran <- run.Job
				return nil
			}})
			x.run(command)
			x.wait(time.Second)
			var got []string
			for len(ran) > 0 {
				got = append(got, <-ran)
			}
			if !slices.Equal(got, []string{"work~c", "work~b", "work~a"}) {
				t.Errorf("%s ran %v", command, got)
			}
		})
	}
}

func TestBuiltInHandlersKeepTheIdempotencyKey(t *testing.T) {
	t.Parallel()
	runs := make(chan core.Run, 2)
	withSite(t, func(x *site) {
		restartPod(x)
		x.inject(siteFaults{work: func(ctx context.Context, run core.Run) error {
			runs <- run
			return failAlways(ctx, run)
		}})
		x.enqueue(1, core.Task{ID: "hook", AtMostOnce: true})
		x.wait(5 * time.Second)
		x.run("task retry work~hook")
		x.wait(5 * time.Second)
	})
	if len(runs) != 2 {
		t.Fatalf("%d runs", len(runs))
	}
	key, retry := (<-runs).String(), <-runs

	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if got := r.Header.Get("Idempotency-Key"); got != key {
			t.Errorf("Idempotency-Key is %q, want %q", got, key)
		}
	}))
	defer receiver.Close()
	retry.Payload = core.JSON(handlers.HTTPPayload{URL: receiver.URL})
	if err := new(handlers.HTTP).Run(t.Context(), retry); err != nil {
		t.Error(err)
	}
	retry.Payload = core.JSON(map[string]any{"argv": []string{`test "$BELFRY_IDEMPOTENCY_KEY" = "$1"`, key}, "shell": true})
	if err := new(handlers.Exec).Run(t.Context(), retry); err != nil {
		t.Errorf("BELFRY_IDEMPOTENCY_KEY is not %q: %v", key, err)
	}
}
