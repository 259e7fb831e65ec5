package archive

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
)

// Defaults of [WriterOptions].
const (
	DefaultMaxAge  = 90 * 24 * time.Hour
	DefaultMaxSize = 10_000_000_000
)

const (
	flushInterval = 2 * time.Second
	maxBackoff    = 10 * time.Second
	leaveTimeout  = 2 * time.Second // for a closing writer's last report
	spoolSize     = 1 << 30         // bytes of waiting output above which output is dropped
)

// WriterOptions configures a [Writer]. The zero value of each field selects its default.
type WriterOptions struct {
	MaxAge   time.Duration // age at which logs, outcomes and entries expire; default: 90 days
	MaxSize  int64         // bytes of disk or bucket space above which the oldest objects expire; default: 10 GB
	SpoolDir string        // directory for up to 1 GiB of output that waits for the archive; default: [os.TempDir]
	Host     string        // name under which a directory is published; default: the host name
	Logger   *slog.Logger  // default: slog.Default()

	// Dashboard is the base URL of a dashboard on this machine. Machines that cannot read the directory
	// link to it. It is ignored unless [CheckDashboard] accepts it.
	Dashboard string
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
	limits  limits
	id      string
	pod     string

	published bool // used only by keepPublished

	queue        uploadQueue
	outcomes     outcomeQueue
	backpressure backpressure
	health       health
	upkeep       *upkeep

	encoding chan struct{} // semaphore
	buffered atomic.Int64  // bytes in unfinished chunks

	stopPolling, abort context.CancelFunc
	uploading          sync.WaitGroup

	mu   sync.Mutex
	open map[*logWriter]bool
}

// NewWriter returns a Writer for a. It starts no goroutines. The opts argument may be nil.
func NewWriter(a *Archive, opts *WriterOptions) *Writer {
	o := *cmp.Or(opts, &WriterOptions{})
	o.MaxAge = cmp.Or(max(o.MaxAge, 0), DefaultMaxAge)
	o.MaxSize = cmp.Or(max(o.MaxSize, 0), DefaultMaxSize)
	o.Host = cmp.Or(o.Host, hostname())
	o.Logger = cmp.Or(o.Logger, slog.Default())
	if CheckDashboard(o.Dashboard) != nil {
		o.Dashboard = ""
	}
	limits := limits{maxAge: o.MaxAge, maxSize: o.MaxSize}
	w := &Writer{
		archive: a,
		opts:    o,
		limits:  limits,
		id:      rand.Text()[:12],
		queue: uploadQueue{
			spool:     spool{dir: o.SpoolDir, limit: spoolSize},
			maxWeight: min(uploadWeight, limits.segmentWeight()),
			filling:   map[time.Time]*upload{},
		},
		outcomes:     outcomeQueue{flushNow: make(chan struct{}, 1)},
		backpressure: backpressure{limits: limits, reportNow: make(chan struct{}, 1), uploads: uploads{small: map[string]int{}}},
		health:       health{log: o.Logger},
		encoding:     make(chan struct{}, concurrentEncoders),
		open:         map[*logWriter]bool{},
	}
	w.queue.ready.L = &w.queue.mu
	return w
}

func hostname() string {
	name, _ := os.Hostname()
	return cmp.Or(name, "an unnamed host")
}

// Attach sets o.OpenOutput and wraps o.OnEvent. Call it after you have set the other options.
func (w *Writer) Attach(o *core.Options) {
	w.pod = cmp.Or(o.Name, hostname())
	next := o.OnEvent
	if next == nil {
		next = func(core.Event) {}
		o.LogEvents = true
	}
	o.OpenOutput = w.openLog
	o.OnEvent = func(ev core.Event) {
		hasOutcome := ev.Kind == core.EventEnded || ev.Kind == core.EventSkipped
		leftToCopyIncidents := ev.ByRequest && ev.Outcome.Session == ""
		if hasOutcome && !leftToCopyIncidents {
			w.addOutcome(&ev.Outcome)
		}
		if ev.Kind == core.EventDropped {
			w.addDroppedEvents(&ev)
		}
		w.outcomes.setListening(cmp.Or(ev.Time, time.Now())) // some kinds of events have no time
		defer w.outcomes.setListening(time.Time{})
		next(ev)
	}
}

// Start starts the uploads and the expiry. It publishes the archive's location in the store of s,
// and the writer's [Writer.Status] in the pod's heartbeats. The work continues until [Writer.Close]
// is called, even if ctx ends.
func (w *Writer) Start(ctx context.Context, s *core.Scheduler, store core.Store) {
	admin.New(s).ReportArchive(w.Status)
	ctx, w.abort = context.WithCancel(context.WithoutCancel(ctx))
	polling, stop := context.WithCancel(ctx)
	w.stopPolling = stop
	for range uploaders {
		w.uploading.Go(func() { w.uploadChunks(ctx) })
	}
	copied := make(chan struct{})
	w.uploading.Go(func() {
		defer close(copied)
		w.copyIncidents(polling, s)
	})
	w.uploading.Go(func() { w.uploadOutcomes(ctx, copied) })
	w.uploading.Go(func() { w.keepPublished(ctx, polling, s, store) })

	now := time.Now()
	w.upkeep = &upkeep{w: w, pods: s.Pods, store: store, started: now, unsharedAt: now, stopped: make(chan struct{}), retryAt: map[chore]time.Time{}}
	go w.upkeep.run(ctx)
}

// Close uploads the remaining data until ctx ends. It returns an error if it had to abandon data.
// It must be called once, after [Writer.Start].
func (w *Writer) Close(ctx context.Context) error {
	w.stopPolling()
	w.mu.Lock()
	open := slices.Collect(maps.Keys(w.open))
	w.mu.Unlock()
	for _, l := range open { // these handlers ignored their cancellation, so their logs stay incomplete
		l.end(0)
	}
	w.queue.stop()
	uploaded := make(chan struct{})
	go func() {
		w.uploading.Wait()
		close(uploaded)
	}()
	var err error
	select {
	case <-uploaded:
	case <-ctx.Done():
		err = fmt.Errorf("the archive %s did not accept the last logs and outcomes: %w", w.archive, ctx.Err())
	}
	w.abort()

	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaveTimeout)
	defer cancel()
	if err := w.upkeep.leave(last); err != nil {
		w.opts.Logger.WarnContext(ctx, "cannot record that the pod has closed its archive, so lists of runs may warn of a gap", slog.Any("error", err))
	}
	return err
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// put stores an object, after it has waited for room in the archive.
func (w *Writer) put(ctx context.Context, o newObject) error {
	size := w.archive.footprint(int64(len(o.data)))
	if strings.HasPrefix(o.key, logsFolder+"/") {
		size += 2 * w.archive.objects.blockSize() // the folders of the job and of the run may be new
	}
	w.backpressure.reserve(ctx, size)
	w.health.begin()
	err := w.archive.objects.put(ctx, o.key, o.data)
	w.health.end(ctx, err)
	if err != nil {
		o.key = ""
	}
	w.backpressure.release(size, o.key)
	return err
}
