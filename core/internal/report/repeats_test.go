package report

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A lineLog keeps the lines that a logger writes.
type lineLog struct {
	mu    sync.Mutex
	lines []string
}

func (l *lineLog) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, string(b))
	return len(b), nil
}

// want checks the number of new lines and the texts in the last one.
func (l *lineLog) want(t *testing.T, count int, inLast ...string) {
	t.Helper()
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.lines) != count {
		t.Fatalf("got %d lines, want %d: %q", len(l.lines), count, l.lines[:min(len(l.lines), 20)])
	}
	for _, text := range inLast {
		if last := l.lines[count-1]; !strings.Contains(last, text) {
			t.Errorf("%q is missing in %s", text, last)
		}
	}
	l.lines = nil
}

func retryOf(job string) jobtype.Event {
	return jobtype.Event{Kind: jobtype.EventRetry, Trigger: jobtype.Trigger{Job: job}, Handler: "mail", Attempt: 2, Tried: jobtype.Attempt{Number: 1}, Err: errors.New("no route")}
}

func TestRepeatedFailuresAreSummarized(t *testing.T) {
	t.Parallel()
	for _, listener := range []string{"default", "OnEvent"} {
		bubble.Test(t, func(t *testing.T) {
			log := &lineLog{}
			logger := slog.New(slog.NewTextHandler(log, nil))
			var onEvent func(jobtype.Event)
			retries := 0
			if listener == "OnEvent" {
				onEvent = func(event jobtype.Event) {
					if event.Kind == jobtype.EventRetry {
						retries++
					}
					event.Log(logger)
				}
			}
			n := NewNotifier("", logger, onEvent, false, clock.New(nil))
			stop := n.Start()
			failTasks := func(count int) {
				for i := range count {
					n.Emit(retryOf(fmt.Sprint("mail~", i)))
				}
			}

			failTasks(1000)
			log.want(t, loggedRepeats, "will be retried", "attempt=1 next_attempt=2")
			n.Emit(retryOf("backup"))
			n.Emit(jobtype.Event{Kind: jobtype.EventEnded, Trigger: jobtype.Trigger{Job: "mail~1"}, Outcome: jobtype.Outcome{Kind: jobtype.Failed}})
			log.want(t, 2, "no retries left")
			time.Sleep(repeatInterval)
			log.want(t, 1, "WARN", "event=repeated", "handler=mail count=990", "job=mail~999", "attempt=1 next_attempt=2", `error="no route"`)

			failTasks(5)
			log.want(t, 0)
			time.Sleep(repeatInterval)
			log.want(t, 1, "count=5")

			for range 2 * loggedRepeats { // a job that fails now and then
				n.Emit(retryOf("backup"))
				time.Sleep(10 * time.Second)
			}
			log.want(t, 2*loggedRepeats, "job=backup")

			failTasks(loggedRepeats + 3)
			stop(time.Second)
			log.want(t, loggedRepeats+1, "count=3")
			if want := 1000 + 1 + 5 + 3*loggedRepeats + 3; listener == "OnEvent" && retries != want {
				t.Errorf("OnEvent received %d retries, want %d", retries, want)
			}
		})
	}
}

func TestRepeatsUseBoundedMemory(t *testing.T) {
	t.Parallel()
	var r repeats
	logged := 0
	for i := range 3 * maxSeries {
		event := retryOf(fmt.Sprintf("handler%d~1", i))
		if r.observe(&event); !event.Summarized {
			logged++
		}
	}
	job := retryOf("backup")
	if r.observe(&job); job.Summarized || len(r.series) != maxSeries+1 {
		t.Errorf("there are %d series, and the job's failure is summarized: %v", len(r.series), job.Summarized)
	}
	if summaries := r.endInterval(); len(summaries) != 1 || summaries[0].Count+logged != 3*maxSeries {
		t.Errorf("%d failures were logged, and the summaries are %v", logged, summaries)
	}
	if r.endInterval(); len(r.series) != 0 {
		t.Errorf("%d series remain after a quiet interval", len(r.series))
	}
}
