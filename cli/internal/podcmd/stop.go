package podcmd

import (
	"context"
	"log/slog"
	"time"

	"github.com/belfry-io/belfry/internal/base/shutdown"
)

// An export is a part of the command that must still send data after the pod has stopped, such as
// the archive or the trace exporter.
type export struct {
	name  string
	close func()
}

// closeExports closes all exports at once, so that one that hangs takes no time from the others. It
// abandons those that miss the deadline, because the process is about to exit.
func closeExports(deadlines *shutdown.Deadlines, log *slog.Logger, exports ...export) {
	closed := make([]chan struct{}, len(exports))
	for i, e := range exports {
		closed[i] = make(chan struct{})
		go func() {
			defer close(closed[i])
			e.close()
		}()
	}

	ctx, cancel := context.WithTimeout(context.Background(), deadlines.Exports.Left())
	defer cancel()
	for i, e := range exports {
		select {
		case <-closed[i]:
		case <-ctx.Done():
		}
		if !isClosed(closed[i]) {
			log.Warn("the time for the shutdown has run out, so the last data may be missing; check the destination of the export, and that handlers return before --drain ends", slog.String("closing", e.name))
		}
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// logDrain logs the start of the shutdown when ctx ends, unless stop is called first. limit is nil
// if the pod finishes the runs that cannot be repeated.
func logDrain(ctx context.Context, log *slog.Logger, pod string, limit *time.Duration) (stop func() bool) {
	attrs := []any{slog.String("pod", pod)}
	if limit != nil {
		drain := max(*limit, 0)
		attrs = append(attrs, slog.Duration("drain", drain), slog.Duration("exits_within", drain+shutdown.Overhead))
	}
	return context.AfterFunc(ctx, func() {
		log.Info("draining: handing jobs over and waiting for running handlers; a second signal stops the pod immediately", attrs...)
	})
}
