package pod_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/base/shutdown"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A pod is stopped while a job needs another quarter of an hour. A second pod is running.
func TestHeavy_ShutdownFinishesOrRepeatsARun(t *testing.T) {
	const length = 15 * time.Minute
	retries := core.Retry{Max: 5}
	for name, tt := range map[string]struct {
		job        core.Job
		extendable bool

		waits   bool
		starts  int
		outcome core.OutcomeKind
	}{
		"default":              {extendable: true, waits: true, starts: 1, outcome: core.Succeeded},
		"retries":              {job: core.Job{Retry: retries}, extendable: true, starts: 2, outcome: core.Succeeded},
		"retries and abandon":  {job: core.Job{Retry: retries, Recover: core.RecoverAbandon}, extendable: true, waits: true, starts: 1, outcome: core.Succeeded},
		"timeout":              {job: core.Job{Timeout: length - time.Second}, extendable: true, waits: true, starts: 1, outcome: core.TimedOut},
		"bounded":              {starts: 1, outcome: core.Lost},
		"bounded with retries": {job: core.Job{Retry: retries}, starts: 2, outcome: core.Succeeded},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := clustertest.New(t)
				defer c.StopAll()
				job := tt.job
				job.ID, job.Handler, job.Schedule = "backup", "work", core.Manual()
				c.Put(job)
				c.RunNow(job.ID)

				var log bytes.Buffer
				first, err := core.New(c.Store.Connect(), &core.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
				c.Must(err)
				first.Handle("work", func(ctx context.Context, _ core.Run) error {
					c.Start(core.Options{Name: "second"}, nil)
					ctxtime.Sleep(ctx, length)
					return context.Cause(ctx)
				})
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
				defer cancel()
				if tt.extendable {
					ctx = shutdown.Extendable(ctx)
				}

				began := time.Now()
				err = first.Run(ctx)
				if took := time.Since(began); tt.waits != (took > time.Minute) || took > length+time.Minute {
					t.Errorf("the pod stopped after %v", took)
				}
				if tt.waits && err != nil || !tt.waits && !errors.Is(err, core.ErrDrained) {
					t.Errorf("Run returned %v", err)
				}
				if named := strings.Contains(log.String(), "jobs=[backup]"); named != tt.waits {
					t.Errorf("the log is %s", &log)
				}
				time.Sleep(10 * time.Second)
				c.WantRuns(job.ID, tt.starts-1) // on the second pod
				if recent := c.Job(job.ID).Recent; len(recent) != 1 || recent[0].Kind != tt.outcome {
					t.Errorf("the outcomes are %+v", recent)
				}
			})
		})
	}
}
