package core_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
)

// A slowListener takes 100 ms for each event, and counts them. It also collects the pod's log.
type slowListener struct {
	resume chan struct{} // the listener hangs until this is closed

	mu                 sync.Mutex
	log                bytes.Buffer
	successes          int
	failures, received int
	dropped            int
}

func (l *slowListener) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.log.Write(line)
}

func (l *slowListener) warnings() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.log.String(), "the event listener cannot keep up")
}

func (l *slowListener) listen(event core.Event) {
	<-l.resume
	clustertest.AdvanceTime(100 * time.Millisecond)
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case event.Kind == core.EventDropped:
		l.dropped += event.Count
		return
	case event.Kind == core.EventRepeated:
		return
	case event.Kind == core.EventEnded && event.Outcome.Kind == core.Succeeded:
		l.successes++
	case event.Kind == core.EventEnded:
		l.failures++
	}
	l.received++
}

// run enqueues tasks, of which every hundredth fails, and runs them on a pod with the listener. Each
// writes the given number of bytes. The result stops the pod.
func (l *slowListener) run(c *clustertest.Cluster, tasks, output int) (stop func()) {
	c.T.Helper()
	s, err := core.New(c.Store.Connect(), &core.Options{OnEvent: l.listen, Logger: slog.New(slog.NewTextHandler(l, nil))})
	c.Must(err)
	s.Handle("work", func(_ context.Context, run core.Run) error {
		_, err := run.Output().Write(bytes.Repeat([]byte("x"), output))
		if payloadNumber(&run)%100 == 99 {
			return core.Permanent(errors.New("failed"))
		}
		return err
	})
	ids := c.EnqueueSeries(tasks, core.Task{})

	ctx, cancel := context.WithCancel(c.T.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := s.Run(ctx); err != nil {
			c.T.Error(err)
		}
	})
	clustertest.AdvanceTime(time.Second)
	session := s.Session()
	clustertest.AdvanceTime(30 * time.Second)
	if last := c.Job(ids[tasks-1]); last.Counts.Failed != 1 || session == "" || s.Session() != session {
		c.T.Errorf("the listener has held up the pod: session %q, was %q; last task: %+v", s.Session(), session, last.Counts)
	}
	return func() {
		cancel()
		running.Wait()
	}
}

// eventsFor returns the number of events of a pod that runs tasks: one for its session, and one for each
// claim, start and end.
func eventsFor(tasks int) int { return 1 + 3*tasks }

func TestHeavy_HangingListenerMissesOnlyRoutineEventsAndIsTold(t *testing.T) {
	t.Parallel()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		const tasks, output = 3000, 16 << 10 // 47 MiB
		l := &slowListener{resume: make(chan struct{})}
		stop := l.run(c, tasks, output)
		if l.warnings() != 1 {
			t.Errorf("%d warnings were logged while the listener hung, want 1", l.warnings())
		}

		close(l.resume)
		clustertest.AdvanceTime(time.Hour)
		stop()
		if l.successes*output > 32<<20 || l.failures != tasks/100 || l.received+l.dropped != eventsFor(tasks) {
			t.Errorf("%d successes and %d failures; %d events were received and %d dropped", l.successes, l.failures, l.received, l.dropped)
		}
	})
}

func TestSlowListenerGetsTheFailuresAtShutdown(t *testing.T) {
	t.Parallel()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		const tasks = 3000 // 15 minutes of events
		l := &slowListener{resume: make(chan struct{})}
		close(l.resume)
		stop := l.run(c, tasks, 0)

		began := time.Now()
		stop()
		if took := time.Since(began); took > 40*time.Second {
			t.Errorf("the shutdown took %v", took)
		}
		if l.failures != tasks/100 || l.received+l.dropped != eventsFor(tasks) || l.warnings() != 1 {
			t.Errorf("%d failures; %d events were received and %d dropped; %d warnings", l.failures, l.received, l.dropped, l.warnings())
		}
	})
}

func TestListenerThatIsBrieflyBehindMissesNothing(t *testing.T) {
	t.Parallel()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		const tasks = 100 // 30 seconds of events
		l := &slowListener{resume: make(chan struct{})}
		stop := l.run(c, tasks, 0)
		close(l.resume)
		clustertest.AdvanceTime(15 * time.Second)
		stop()
		if l.received != eventsFor(tasks) || l.dropped != 0 || l.warnings() != 0 {
			t.Errorf("%d events were received and %d dropped; %d warnings", l.received, l.dropped, l.warnings())
		}
	})
}
