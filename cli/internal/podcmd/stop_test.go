package podcmd

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/belfry-io/belfry/internal/base/shutdown"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestExportThatHangsIsAbandonedAndNamed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		began := time.Now()
		closeExports(shutdown.Begin(t.Context(), 0), slog.New(slog.NewTextHandler(&out, nil)),
			export{"archive", func() { <-t.Context().Done() }},
			export{"traces", func() { <-time.After(5 * time.Second) }})
		if took := time.Since(began); took >= shutdown.Overhead {
			t.Errorf("closing took %v", took)
		}
		if log := out.String(); !strings.Contains(log, "closing=archive") || strings.Contains(log, "traces") {
			t.Errorf("the log is %s", log)
		}
	})
}

func TestZeroDrainIsLoggedAsZero(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		ctx, cancel := context.WithCancel(t.Context())
		logDrain(ctx, slog.New(slog.NewTextHandler(&out, nil)), "p", new(time.Duration(-1)))
		cancel()
		synctest.Wait()
		if log := out.String(); !strings.Contains(log, "drain=0s exits_within=10s") {
			t.Errorf("the log is %s", log)
		}
	})
}
