package table

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/storetype"
)

// Backlog is the number of changes buffered for each watcher. A watcher misses changes while its
// buffer is full.
const Backlog = 1024

// A Feed delivers changes to watchers. It is safe for concurrent use.
type Feed struct {
	mu       sync.Mutex
	Watchers map[chan core.Change]watcher
}

type watcher struct {
	topics    storetype.TopicSet
	reportGap func()
}

// Announce sends the watchers a change for each successful operation that has Announce set. It
// never waits for a watcher.
func (f *Feed) Announce(ops []core.Op, results []core.Result) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.Watchers) == 0 {
		return
	}
	for i := range ops {
		if !ops[i].Announce || results[i].Err != nil {
			continue
		}
		r := ops[i].New
		r.Key, r.Version = strings.Clone(ops[i].Old.Key), results[i].Version // clone: a batch's keys may share one large string
		r.Due = r.Due.UTC().Truncate(time.Microsecond)
		for changes, w := range f.Watchers {
			if !w.topics.Wants(ops[i].Topic) {
				continue
			}
			select {
			case changes <- core.ChangeOf(r):
			default:
				w.reportGap()
			}
		}
	}
}

// Watch calls fn on the calling goroutine for each announced change, until ctx is done or end is
// closed. It reports whether end was closed. Up to [Backlog] changes are buffered while fn runs.
func (f *Feed) Watch(ctx context.Context, end <-chan struct{}, fn func(core.Change)) (ended bool) {
	w := make(chan core.Change, Backlog)
	f.mu.Lock()
	if f.Watchers == nil {
		f.Watchers = make(map[chan core.Change]watcher)
	}
	topics, _ := storetype.TopicsOf(ctx)
	f.Watchers[w] = watcher{topics, func() { core.ReportWatchGap(ctx) }}
	f.mu.Unlock()
	defer func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.Watchers, w)
	}()
	for {
		select { // stopping takes priority over buffered changes
		case <-end:
			return true
		case <-ctx.Done():
			return false
		default:
		}
		select {
		case <-ctx.Done():
		case <-end:
		case c := <-w:
			fn(c)
		}
	}
}
