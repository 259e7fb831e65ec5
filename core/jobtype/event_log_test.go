package jobtype

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/errs"
)

// TestEventsAreLoggedAsSentences checks that every event is logged with a descriptive message and
// with its kind as an attribute.
func TestEventsAreLoggedAsSentences(t *testing.T) {
	t.Parallel()
	events := []Event{
		{Kind: EventSession, Session: "s1", Err: errs.ErrSessionLost},
		{Kind: EventStore, Err: errs.ErrEpoch},
		{Kind: EventStore, Err: errs.ErrMoved},
		{Kind: EventStore, Err: errors.New("connection refused")},
		{Kind: EventStore, Err: errs.ErrDownstreamNotRun, Trigger: Trigger{Job: "j", Fire: time.Unix(1, 0)}},
		{Kind: EventStore, Err: errors.New("gone"), Trigger: Trigger{Job: "j", Fire: time.Unix(1, 0)}},
	}
	for kind := range eventNames[1:] {
		events = append(events, Event{Kind: EventKind(kind + 1), Outcome: Outcome{Kind: Succeeded}})
	}
	for kind := range int(SkippedOverlap) {
		events = append(events, Event{Kind: EventEnded, Outcome: Outcome{Kind: OutcomeKind(kind + 1)}})
	}
	reported := map[string]bool{}
	for _, ev := range events {
		var out bytes.Buffer
		ev.Pod = "p"
		ev.Log(slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelDebug})))
		line := out.String()
		reported[ev.message()] = true
		if strings.Count(ev.message(), " ") < 1 || !strings.Contains(line, ev.message()) || !strings.Contains(line, " event="+ev.Kind.String()+" ") {
			t.Errorf("%s is logged as %s", ev.Kind, line)
		}
	}
	if len(reported) != len(events)-2 { // three of the events share the message for a successful run
		t.Errorf("%d events produced only %d distinct messages", len(events), len(reported))
	}
}

func TestRetryIsLoggedWithTheAttemptThatEnded(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	event := Event{Kind: EventRetry, Attempt: 2, Tried: Attempt{Number: 1, Kind: Lost}}
	event.Log(slog.New(slog.NewTextHandler(&out, nil)))
	if line := out.String(); !strings.Contains(line, " attempt=1 next_attempt=2") || strings.Contains(line, "token=") {
		t.Errorf("the retry is logged as %s", line)
	}
}
