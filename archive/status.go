package archive

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core/admintype"
)

// stallAfter is how long an upload may take before the archive counts as failing. An S3 request
// times out sooner, but a call to a network file system may never return.
const stallAfter = time.Minute

// health tracks whether the archive accepts a writer's uploads.
type health struct {
	log *slog.Logger

	mu       sync.Mutex
	tested   bool // an upload has ended
	failure  error
	since    time.Time // of the first failure in a row
	active   int       // uploads in progress
	progress time.Time // when the first of them began, or the last upload ended
	dropped  int64     // bytes of output
	lastDrop time.Time
	warned   time.Time
}

// begin notes the start of an upload.
func (h *health) begin() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.active == 0 {
		h.progress = time.Now()
	}
	h.active++
}

// end notes the result of an upload, and logs the start and the end of an outage.
func (h *health) end(ctx context.Context, err error) {
	h.mu.Lock()
	h.active--
	h.progress = time.Now()
	changed := ctx.Err() == nil && (h.failure == nil) != (err == nil)
	if changed {
		h.since = h.progress
	}
	if ctx.Err() == nil {
		h.failure, h.tested = err, true
	}
	h.mu.Unlock()
	switch {
	case changed && err != nil:
		h.log.WarnContext(ctx, "cannot write to the archive; runs continue, and uploads are retried", slog.Any("error", err))
	case changed:
		h.log.InfoContext(ctx, "the archive is available again")
	}
}

// noteDropped counts dropped output, and logs the loss at most once a minute. The size is 0 for a
// dropped outcome.
func (h *health) noteDropped(size int64, cause error) {
	h.mu.Lock()
	h.dropped += size
	h.lastDrop = time.Now()
	total := h.dropped
	warn := h.lastDrop.Sub(h.warned) >= time.Minute
	if warn {
		h.warned = h.lastDrop
	}
	h.mu.Unlock()
	if warn {
		h.log.Warn("data was not archived, so logs or the history have gaps", slog.Int64("total_bytes", total), slog.Any("error", cause))
	}
}

// Status reports whether the archive accepts this writer's data and keeps its limits. [Writer.Start]
// publishes the status in the pod's heartbeats, so it also appears in [core.Pod.Archive].
func (w *Writer) Status() admintype.ArchiveStatus {
	status := admintype.ArchiveStatus{Location: w.archive.url, Writer: w.id, ExpiryError: w.backpressure.upkeepFailure()}
	h := &w.health
	h.mu.Lock()
	defer h.mu.Unlock()
	status.LastDrop, status.Untested = h.lastDrop, !h.tested
	switch {
	case h.failure != nil:
		status.Error = h.failure.Error()
		status.Since = h.since
	case h.active > 0 && time.Since(h.progress) > stallAfter:
		status.Error = "an upload to " + w.archive.url + " has not returned"
		status.Since = h.progress
	}
	return status
}
