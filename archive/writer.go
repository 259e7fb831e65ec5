package archive

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core"
)

// Defaults of [WriterOptions].
const (
	DefaultMaxAge    = 90 * 24 * time.Hour
	DefaultMaxSize   = 10_000_000_000
	DefaultSpoolSize = 1 << 30
)

const (
	flushInterval  = 2 * time.Second
	maxBackoff     = 10 * time.Second
	copyInterval   = 10 * time.Second
	expireInterval = time.Hour
	outcomeMemory  = 16 << 20 // weight of the outcomes that wait for the archive
)

// WriterOptions configures a [Writer]. The zero value of each field selects its default.
type WriterOptions struct {
	MaxAge    time.Duration // age at which logs, outcomes and entries expire; default: 90 days
	MaxSize   int64         // compressed bytes above which the oldest objects expire; default: 10 GB
	SpoolDir  string        // directory for output that waits for the archive; default: [os.TempDir]
	SpoolSize int64         // bytes of waiting output above which output is dropped; default: 1 GiB
	Host      string        // name under which a directory is published; default: the host name
	Logger    *slog.Logger  // default: slog.Default()
}

// A Writer writes the output and the outcomes of one pod to an archive, and expires old objects.
// It buffers a bounded amount while the archive is slow or unavailable. Beyond that bound, it drops
// data and records the gap.
//
// Call [Writer.Attach] before [core.New], [Writer.Start] before [core.Scheduler.Run], and
// [Writer.Close] after Run has returned.
type Writer struct {
	archive *Archive
	opts    WriterOptions
	pod     string
	spool   spool

	buffered, queued atomic.Int64 // bytes in unfinished chunks, and in queued chunks in memory
	written          atomic.Int64 // compressed bytes since the last expiry
	dropped, warned  atomic.Int64 // bytes of dropped output, and the Unix time of the last warning
	failing          atomic.Bool

	flushNow, expireNow chan struct{}
	stopUpkeep, abort   context.CancelFunc
	running             sync.WaitGroup

	mu       sync.Mutex
	ready    sync.Cond // signals a change of queue or stopped
	stopped  bool
	open     map[*logWriter]bool
	queue    []*upload
	outcomes []record
	weight   int // of outcomes, including those that are being uploaded
	gap      outcomeGap
}

// NewWriter returns a Writer for a. It starts no goroutines. The opts argument may be nil.
func NewWriter(a *Archive, opts *WriterOptions) *Writer {
	o := *cmp.Or(opts, &WriterOptions{})
	o.MaxAge, o.MaxSize = cmp.Or(max(o.MaxAge, 0), DefaultMaxAge), cmp.Or(max(o.MaxSize, 0), DefaultMaxSize)
	o.Host, o.Logger = cmp.Or(o.Host, hostname()), cmp.Or(o.Logger, slog.Default())
	w := &Writer{
		archive: a, opts: o, spool: spool{dir: o.SpoolDir, limit: cmp.Or(o.SpoolSize, DefaultSpoolSize)}, open: map[*logWriter]bool{},
		flushNow: make(chan struct{}, 1), expireNow: make(chan struct{}, 1),
	}
	w.ready.L = &w.mu
	return w
}

func hostname() string {
	name, _ := os.Hostname()
	return cmp.Or(name, "an unnamed host")
}

// Attach sets o.OpenOutput and wraps o.OnEvent. Call it after you have set the other options.
func (w *Writer) Attach(o *core.Options) {
	w.pod = cmp.Or(o.Name, hostname())
	next, log := o.OnEvent, cmp.Or(o.Logger, slog.Default())
	if next == nil {
		next = func(ev core.Event) { ev.Log(log) }
	}
	o.OpenOutput = w.openLog
	o.OnEvent = func(ev core.Event) {
		if ev.Kind == core.EventEnded || ev.Kind == core.EventSkipped {
			w.addOutcome(&ev.Outcome)
		}
		next(ev)
	}
}

// Start starts the uploads and the expiry, and publishes the archive's location in the store of s.
// The work continues until [Writer.Close] is called, even if ctx ends.
func (w *Writer) Start(ctx context.Context, s *core.Scheduler, store core.Store) {
	ctx, w.abort = context.WithCancel(context.WithoutCancel(ctx))
	upkeep, stop := context.WithCancel(ctx)
	w.stopUpkeep = stop
	for range uploaders {
		w.running.Go(func() { w.uploadChunks(ctx) })
	}
	copied := make(chan struct{})
	w.running.Go(func() {
		defer close(copied)
		w.copyIncidents(upkeep, s)
	})
	w.running.Go(func() { w.uploadOutcomes(ctx, copied) })
	w.running.Go(func() { w.keepPublished(ctx, upkeep, store) })
	w.running.Go(func() { w.keepSmall(upkeep) })
}

// Close uploads the remaining data until ctx ends. It returns an error if it had to abandon data.
// It must be called once, after [Writer.Start].
func (w *Writer) Close(ctx context.Context) error {
	defer w.abort()
	w.stopUpkeep()
	w.mu.Lock()
	open := slices.Collect(maps.Keys(w.open))
	w.mu.Unlock()
	for _, l := range open { // these handlers ignored their cancellation, so their logs stay incomplete
		l.end(0)
	}
	w.mu.Lock()
	w.stopped = true
	w.ready.Broadcast()
	w.mu.Unlock()
	done := make(chan struct{})
	go func() {
		w.running.Wait()
		close(done)
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("the archive %s did not accept the last logs and outcomes: %w", w.archive, ctx.Err())
	}
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// sleep waits for d, and reports false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// noteResult logs the start and the end of an outage.
func (w *Writer) noteResult(ctx context.Context, err error) {
	switch {
	case ctx.Err() != nil, w.failing.Swap(err != nil) == (err != nil):
	case err != nil:
		w.opts.Logger.WarnContext(ctx, "cannot write to the archive; runs continue, and uploads are retried", slog.Any("error", err))
	default:
		w.opts.Logger.InfoContext(ctx, "the archive is available again")
	}
}

// noteWritten starts an early expiry when the pod has written a tenth of the size limit.
func (w *Writer) noteWritten(n int) {
	if w.written.Add(int64(n)) > w.opts.MaxSize/10 {
		signal(w.expireNow)
	}
}

func (w *Writer) addOutcome(o *core.Outcome) {
	r, err := recordOf(o)
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil || w.weight+r.weight() > outcomeMemory {
		w.gap.add(outcomeGap{o.Ended, o.Ended, 1})
		return
	}
	w.outcomes = append(w.outcomes, r)
	if w.weight += r.weight(); w.weight >= batchSize {
		signal(w.flushNow)
	}
}

// uploadOutcomes uploads batches of outcomes until last is closed and all outcomes are stored.
func (w *Writer) uploadOutcomes(ctx context.Context, last <-chan struct{}) {
	for final := false; !final; {
		select {
		case <-last:
			final = true
		case <-w.flushNow:
		case <-time.After(flushInterval):
		}
		for wait := time.Second; w.flushOutcomes(ctx) != nil; wait = min(2*wait, maxBackoff) {
			if !sleep(ctx, wait) {
				return
			}
		}
	}
}

func (w *Writer) flushOutcomes(ctx context.Context) error {
	w.mu.Lock()
	records, gap := w.outcomes, w.gap
	w.outcomes, w.gap = nil, outcomeGap{}
	w.mu.Unlock()
	if len(records) == 0 && gap.Count == 0 {
		return nil
	}
	stored, err := w.archive.putRecords(ctx, outcomesFolder, records, func(*batch) {})
	if err == nil && gap.Count > 0 {
		err = w.archive.putGap(ctx, gap)
	}
	w.noteResult(ctx, err)
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range stored {
		w.weight -= records[i].weight()
	}
	if err != nil {
		if w.outcomes = append(records[stored:], w.outcomes...); gap.Count > 0 {
			w.gap.add(gap)
		}
	}
	return err
}

func (a *Archive) putGap(ctx context.Context, gap outcomeGap) error {
	data, err := json.Marshal(gap)
	if err == nil {
		_, err = a.putRecords(ctx, gapsFolder, []record{{Entry: Entry{rand.Text(), gap.To, data}}}, func(*batch) {})
	}
	return err
}

// copyIncidents archives the outcomes that clients record, such as a requested skip. No pod
// receives an event for them, but they appear in the incident log without a session.
func (w *Writer) copyIncidents(ctx context.Context, s *core.Scheduler) {
	const overlap = 5 * time.Second // covers slow writes and stale reads
	var since time.Time
	seen := map[string]time.Time{}
	poll := func(ctx context.Context, timeout time.Duration) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		now, err := s.Now(ctx)
		if err != nil {
			return // the pod reports an unreachable store
		}
		since = cmp.Or(since, now.Add(-time.Hour))
		for o, err := range s.Outcomes(ctx, core.OutcomeQuery{Since: since}) {
			if err != nil {
				return
			}
			if id := o.Trigger.String(); o.Session == "" && !seen[id].Equal(o.Ended) {
				seen[id] = o.Ended
				w.addOutcome(&o)
			}
		}
		since = now.Add(-overlap)
		maps.DeleteFunc(seen, func(_ string, ended time.Time) bool { return ended.Before(since) })
	}
	for sleep(ctx, copyInterval) {
		poll(ctx, time.Minute)
	}
	poll(context.WithoutCancel(ctx), time.Second)
}

// keepSmall expires and compacts objects until ctx ends.
func (w *Writer) keepSmall(ctx context.Context) {
	for {
		w.written.Store(0)
		now := time.Now()
		err := errors.Join(w.archive.expire(ctx, now.Add(-w.opts.MaxAge), w.opts.MaxSize), w.archive.compact(ctx, now.Add(-time.Minute)))
		wait := expireInterval
		if err != nil && ctx.Err() == nil {
			w.opts.Logger.WarnContext(ctx, "cannot expire or compact the archive; retrying in five minutes", slog.Any("error", err))
			wait = 5 * time.Minute
		}
		select {
		case <-ctx.Done():
			return
		case <-w.expireNow:
		case <-time.After(wait):
		}
	}
}
